package kafka

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// matrixSet selects the rows that measure the monthly cost of real clients with their default settings.
	matrixSet = "matrix"
	// matrixTunedSet selects the rows that measure what a changed setting gains.
	matrixTunedSet = "matrix-tuned"

	matrixPartitions = 100
	idempotence      = "enable.idempotence=true"
)

// matrixClient is a client library with the settings that distinguish it in the matrix.
type matrixClient struct {
	name     string
	program  string // of roundsScript
	settings []string
	// maxPlain and maxKeyed, unless 0, are the most producers without and with keys that two cores can carry beside the brokers.
	// With fewer than 15, a broker would receive so little that it stores all small batches inline.
	maxPlain, maxKeyed int
}

var (
	javaClient           = matrixClient{name: "java", program: java, maxKeyed: 30}
	librdkafkaClient     = matrixClient{name: "librdkafka", program: librdkafka, maxPlain: 30, maxKeyed: 15}
	idempotentLibrdkafka = matrixClient{
		name: "librdkafka-idempotent", program: librdkafka, settings: []string{idempotence}, maxPlain: 30, maxKeyed: 15,
	}
	franzGoClient = matrixClient{name: "franz-go", program: franzGo}
	saramaClient  = matrixClient{name: "sarama", program: sarama}
)

// fleet is a number of producers that together write billRate, and the size of their records.
type fleet struct{ producers, valueBytes int }

var (
	fewProducers  = fleet{producers: 3, valueBytes: recordBytes}
	manyProducers = fleet{producers: 60, valueBytes: 200}
)

// matrixRow is one load on a new cluster. Its producers are spread evenly over the zones.
type matrixRow struct {
	client matrixClient
	fleet
	hasKeys bool
	// stateless adds a stateless broker in each zone, and closes the Kafka ports of the nodes.
	stateless bool
	// maxProducers, unless 0, replaces the client's limit.
	maxProducers int

	tuning                      string   // ends the name of a row of matrixTunedSet
	producerConfig, topicConfig []string // KEY=VALUE pairs
}

// defaultRows returns the rows of matrixSet.
func defaultRows() (rows []matrixRow) {
	for _, client := range []matrixClient{javaClient, librdkafkaClient, idempotentLibrdkafka, franzGoClient, saramaClient} {
		for _, f := range []fleet{fewProducers, manyProducers} {
			rows = append(rows, matrixRow{client: client, fleet: f}, matrixRow{client: client, fleet: f, hasKeys: true})
		}
	}
	return append(rows,
		matrixRow{client: javaClient, fleet: manyProducers, hasKeys: true, stateless: true},
		matrixRow{client: franzGoClient, fleet: manyProducers, hasKeys: true, stateless: true},
	)
}

// tunedRows returns the rows of matrixTunedSet, which all have keys.
func tunedRows() (rows []matrixRow) {
	for _, f := range []fleet{fewProducers, manyProducers} {
		add := func(client matrixClient, tuning string, producerConfig ...string) {
			rows = append(rows, matrixRow{client: client, fleet: f, hasKeys: true, tuning: tuning, producerConfig: producerConfig})
		}
		for _, client := range []matrixClient{javaClient, librdkafkaClient, franzGoClient, saramaClient} {
			add(client, "linger25", "linger.ms=25")
		}
		// No setting of idempotent librdkafka raises its five record batches in flight, so the topic's config must choose a path.
		add(idempotentLibrdkafka, "linger1000", "linger.ms=1000")
		for _, latency := range []string{"low", "bucket"} {
			topicConfig := []string{"diskless.latency=" + latency}
			rows = append(rows, matrixRow{client: idempotentLibrdkafka, fleet: f, hasKeys: true, tuning: latency, topicConfig: topicConfig})
		}
	}
	return rows
}

func matrixWorks() (works []work) {
	add := func(set string, rows []matrixRow) {
		for _, row := range rows {
			works = append(works, work{name: set + "-" + row.name(), measure: row.measure, limit: 8 * time.Minute, extra: true, set: set})
		}
	}
	add(matrixSet, defaultRows())
	add(matrixTunedSet, tunedRows())
	return works
}

// name returns, for example, "java-60-keys".
func (row matrixRow) name() string {
	name := fmt.Sprint(row.client.name, "-", row.producers)
	if row.hasKeys {
		name += "-keys"
	}
	if row.stateless {
		name += "-stateless"
	}
	if row.tuning != "" {
		name += "-" + row.tuning
	}
	return name
}

// runningProducers returns how many of the row's producers run. In a row that is scaled down, each producer keeps its rate, so that the
// size of a record batch stays the same.
func (row matrixRow) runningProducers() int {
	clientLimit := row.client.maxPlain
	if row.hasKeys {
		clientLimit = row.client.maxKeyed
	}
	return min(cmp.Or(row.maxProducers, clientLimit, row.producers), row.producers)
}

// offeredRate returns the MB/s that the running producers try to write.
func (row matrixRow) offeredRate() float64 {
	return billRate * ratio(row.runningProducers(), row.producers)
}

// zoneLoad returns the load of the process that runs the producers of one zone.
func (row matrixRow) zoneLoad() rounds {
	// A round is shorter than the default linger.ms of the clients, so that the rounds do not shape the record batches.
	const roundSeconds = 0.002
	perSecond := row.offeredRate() * mega / float64(row.valueBytes*len(zones))
	records := math.Ceil(perSecond * roundSeconds)
	return rounds{
		client:    row.client.program,
		hasKeys:   row.hasKeys,
		records:   int(records),
		period:    time.Duration(records / perSecond * float64(time.Second)),
		instances: row.runningProducers() / len(zones),
		settings:  slices.Concat(row.client.settings, row.producerConfig),
	}
}

// matrixOptions are the changes that the command line makes to the selected rows.
type matrixOptions struct {
	producerConfig, topicConfig []string
	producers                   int
}

func (o matrixOptions) validate() error {
	for _, pair := range slices.Concat(o.producerConfig, o.topicConfig) {
		if key, _, ok := strings.Cut(pair, "="); !ok || key == "" {
			return fmt.Errorf("--producer-config and --topic-config need KEY=VALUE, not %q", pair)
		}
	}
	inRange := o.producers >= 0 && o.producers <= manyProducers.producers
	if !inRange || o.producers%len(zones) != 0 {
		return fmt.Errorf("--producers must be a multiple of %d, and at most %d", len(zones), manyProducers.producers)
	}
	return nil
}

// apply returns the changed row. Of two values for a key, the later one takes effect.
func (o matrixOptions) apply(row matrixRow) matrixRow {
	row.producerConfig = slices.Concat(row.producerConfig, o.producerConfig)
	row.topicConfig = slices.Concat(row.topicConfig, o.topicConfig)
	row.maxProducers = o.producers
	return row
}
