package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/api"
)

// clients speak plain and have no user where secure is nil.
type clients struct {
	hosts              []string
	secure             *tls.Config
	producer, consumer *kgo.Client
	http               *api.Client
}

func connect(hosts []string, secure *tls.Config) *clients {
	c := &clients{hosts: hosts, secure: secure}
	config := api.DefaultClientConfig(c.addresses("http://", ":7480")...)
	if secure != nil {
		config.Endpoints, config.TLS = c.addresses("https://", ":7443"), secure.Clone()
		config.User, config.Password = "broker", password("broker")
	}
	c.http = must(api.NewClient(config))
	c.producer = c.kafka("shop", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.consumer = c.kafka("billing", kgo.ConsumeTopics(recordsTopic), kgo.ConsumerGroup("billing"))
	return c
}

func (c *clients) kafka(user string, options ...kgo.Opt) *kgo.Client {
	port := ":9092"
	if c.secure != nil {
		port = ":9093"
		options = append(options, kgo.DialTLSConfig(c.secure), kgo.SASL(scram.Auth{User: user, Pass: password(user)}.AsSha512Mechanism()))
	}
	// These are the Java client's times. With franz-go's own 5 s, the pauses would measure the client.
	options = append(options, kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(c.addresses("", port)...))...))
}

func (c *clients) addresses(scheme, port string) (all []string) {
	for _, host := range c.hosts {
		all = append(all, scheme+host+port)
	}
	return all
}

func (c *clients) close() {
	c.producer.Close()
	c.consumer.Close()
	c.http.Close()
}

func password(user string) string {
	return strings.TrimSpace(string(must(os.ReadFile("prod/clients/" + user + ".password"))))
}

func trusting(file string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(file)))
	return &tls.Config{RootCAs: roots}
}
