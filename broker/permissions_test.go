package broker

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

var recordFrom = flag.String("record-from", "", "PLAINTEXT,SASL_PLAINTEXT addresses of an empty Apache Kafka with its authorizer, "+
	"SCRAM-SHA-256, auto.create.topics.enable and super.users=User:ANONYMOUS: write testdata from its answers")

// sameAsKafka compares a transcript with that of Apache Kafka 4.4.0.
func sameAsKafka(t *testing.T, file string, transcript func(admin line, saslAddr string) string) {
	if plain, sasl, ok := strings.Cut(*recordFrom, ","); ok {
		require.NoError(t, os.WriteFile(file, []byte(transcript(dialLine(t, plain), sasl)), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	addr := startGuarded(t, objectstore.NewMemory(nil)).addr
	require.Equal(t, string(want), transcript(dialLine(t, addr), addr))
}

// settle waits for Apache Kafka's broker, which hears of a change after it was acknowledged.
func settle() {
	if *recordFrom != "" {
		time.Sleep(500 * time.Millisecond)
	}
}

// target is what a request is about.
type target struct {
	topic, group, transaction string
	id                        [16]byte
}

// request is any request, with one element in each list. So one that is added to the table is tried without more ado.
func (a target) request(key kmsg.Key, version int16) kmsg.Request {
	r := key.Request()
	fillIn(reflect.ValueOf(r).Elem(), map[string][]any{
		"Topic":                              {a.topic, &a.topic},
		"TopicNames":                         {[]string{a.topic}},
		"SubscribedTopicNames":               {[]string{a.topic}},
		"TopicID":                            {a.id},
		"ResourceName":                       {a.topic, &a.topic},
		"Group":                              {a.group},
		"Groups":                             {[]string{a.group}},
		"GroupID":                            {a.group},
		"GroupIDs":                           {[]string{a.group}},
		"CoordinatorKey":                     {a.group},
		"CoordinatorKeys":                    {[]string{a.group}},
		"TransactionalID":                    {a.transaction},
		"TransactionalIDs":                   {[]string{a.transaction}},
		"ResourceType":                       {kmsg.ConfigResourceTypeTopic, kmsg.ACLResourceTypeTopic},
		"Principal":                          {"User:x"},
		"Host":                               {"*"},
		"Name":                               {"x"},
		"Operation":                          {kmsg.ACLOperationRead},
		"PermissionType":                     {kmsg.ACLPermissionTypeAllow},
		"Partitions":                         {[]int32{0}},
		"NumPartitions":                      {int32(1)},
		"ReplicationFactor":                  {int16(1)},
		"Acks":                               {int16(-1)},
		"Records":                            {[]byte(batchtest.Of(1, nil))},
		"ReplicaID":                          {int32(-1)},
		"PartitionMaxBytes":                  {int32(1 << 20)},
		"ProtocolType":                       {new("consumer")},
		"Protocol":                           {new("range")},
		"IncludeAuthorizedOperations":        {true},
		"IncludeTopicAuthorizedOperations":   {true},
		"IncludeClusterAuthorizedOperations": {true},
		"Configs":                            nil,
		"ReplicaAssignment":                  nil,
		"Assignment":                         nil,
		"ForgottenTopics":                    nil,
		"Components":                         nil,
	})
	r.SetVersion(version)
	switch r := r.(type) {
	case *kmsg.StreamsGroupHeartbeatRequest:
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{a.topic}}},
		}
	case *kmsg.DeleteTopicsRequest: // this and the next take a name or an id
		r.Topics[0].Topic = nil
	case *kmsg.MetadataRequest:
		if version >= 12 {
			r.Topics[0].Topic = nil
		}
	}
	return r
}

// fillIn gives fields the value of their name and type.
func fillIn(v reflect.Value, values map[string][]any) {
	v.Addr().Interface().(interface{ Default() }).Default()
	for i := range v.NumField() {
		field := v.Field(i)
		choice, named := values[v.Type().Field(i).Name]
		if at := slices.IndexFunc(choice, func(x any) bool { return reflect.TypeOf(x) == field.Type() }); at >= 0 {
			field.Set(reflect.ValueOf(choice[at]))
		} else if (!named || choice != nil) && field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct {
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			fillIn(field.Index(0), values)
		}
	}
}

// eachNumber finds the fields whose name has a suffix.
func eachNumber(v reflect.Value, path, suffix string, fn func(path string, n int64)) {
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			eachNumber(v.Field(i), path+"."+v.Type().Field(i).Name, suffix, fn)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			eachNumber(v.Index(i), path, suffix, fn)
		}
	case strings.HasSuffix(path, suffix):
		fn(path[1:], v.Int())
	}
}

// codesIn is the errors of an answer, each with its place.
func codesIn(r kmsg.Response) (codes []string) {
	eachNumber(reflect.ValueOf(r), "", "ErrorCode", func(path string, n int64) {
		if n != 0 {
			codes = append(codes, path+"="+kerr.TypedErrorForCode(int16(n)).Message)
		}
	})
	return codes
}

// outcome is what rights have to do with an answer: refusals, operations, and names that the request did not give.
func outcome(r kmsg.Request, a kmsg.Response, own target) string {
	said := slices.DeleteFunc(codesIn(a), func(code string) bool { return !strings.Contains(code, "AUTHORIZATION") })
	if len(codesIn(a)) == 0 {
		eachNumber(reflect.ValueOf(a), "", "AuthorizedOperations", func(path string, n int64) {
			if n >= 0 {
				said = append(said, fmt.Sprintf("%s=%b", path, n))
			}
		})
	}
	for what, name := range map[string]string{
		"tells its name": own.topic, "tells its id": string(own.id[:]), "tells of others": "foreign",
	} {
		if bytes.Contains(a.AppendTo(nil), []byte(name)) && !bytes.Contains(r.AppendTo(nil), []byte(name)) {
			said = append(said, what)
		}
	}
	slices.Sort(said)
	if len(said) == 0 {
		return "not refused"
	}
	return strings.Join(slices.Compact(said), ", ")
}

// probe is a request that each user makes about its own topic and group.
type probe struct {
	name    string
	request func(target) kmsg.Request
}

// probes has each request that needs anything, in its oldest and newest version, and for a topic that is missing.
func probes() []probe {
	all := []probe{
		{"Metadata of all", func(target) kmsg.Request { return &kmsg.MetadataRequest{Version: 12} }},
		{"Metadata v9", func(a target) kmsg.Request { return a.request(kmsg.Metadata, 9) }},
		{"DescribeTopicPartitions of all", func(target) kmsg.Request { return kmsg.NewPtrDescribeTopicPartitionsRequest() }},
		{"OffsetFetch of all", func(a target) kmsg.Request { return &kmsg.OffsetFetchRequest{Version: 7, Group: a.group} }},
		{"DescribeConfigs of a broker", func(target) kmsg.Request {
			return &kmsg.DescribeConfigsRequest{
				Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}},
			}
		}},
		{"Metadata that creates", func(a target) kmsg.Request {
			return &kmsg.MetadataRequest{
				Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new(a.topic + "-auto")}},
			}
		}},
		{"CreateTopics of a new one", func(a target) kmsg.Request { return target{topic: a.topic + "-new"}.request(kmsg.CreateTopics, 7) }},
		{"FindCoordinator of a transaction", func(a target) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{
				Version: 4, CoordinatorType: coordinatesTransactions, CoordinatorKeys: []string{a.transaction},
			}
		}},
		{"InitProducerID of a transaction", func(a target) kmsg.Request { return initRequest(a.transaction) }},
		{"Produce in a transaction", func(a target) kmsg.Request {
			r := (&transactor{protocol: firstProtocol, name: a.transaction, id: 1 << 40}).batchRequest(0, transactionalBit)
			r.Topics[0].Topic = a.topic
			return r
		}},
	}
	last := []int16{int16(kmsg.DeleteGroups), int16(kmsg.DeleteTopics)} // the others need group and topic
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(apis)), func(k int16) bool {
		return apis[k].needs.beforeLogin || slices.Contains(last, k)
	})
	for _, number := range append(keys, last...) {
		key, s := kmsg.Key(number), apis[number]
		oldest := s.min
		if strings.HasSuffix(s.name, "ACLs") {
			oldest = 1 // Kafka has dropped version 0
		}
		if key == kmsg.CreateTopics {
			oldest = 2 // and versions 0 and 1 of this
		}
		for _, version := range slices.Compact([]int16{s.max, oldest}) {
			all = append(all, probe{fmt.Sprintf("%s v%d", s.name, version), func(a target) kmsg.Request { return a.request(key, version) }})
		}
		if key == kmsg.Metadata {
			oldest = 4 // before it, Kafka creates what is missing
		}
		if s.needs.topic != "" {
			all = append(all, probe{s.name + " of a missing topic", func(a target) kmsg.Request {
				return target{topic: a.topic + s.name, group: a.group, transaction: a.transaction}.request(key, oldest)
			}})
		}
	}
	return all
}

// holders are users, named by their rights.
var holders = strings.Fields(`nobody
	topic.read topic.write topic.create topic.delete topic.alter topic.describe topic.describeconfigs topic.alterconfigs topic.all
	group.read group.delete group.describe group.all-topic.read group.all-topic.describe cluster.create-topic.describe
	cluster.create cluster.delete cluster.alter cluster.describe cluster.clusteraction cluster.describeconfigs cluster.alterconfigs
	cluster.idempotentwrite transactionalid.write transactionalid.describe transactionalid.read
	transactionalid.write-topic.write transactionalid.write-group.read transactionalid.write-group.read-topic.read`)

// addReadTopic makes a topic, a group with an offset in it, and a transactional ID.
func (l line) addReadTopic(name string) target {
	a := l.addTopic(name)
	require.Eventually(l.t, func() bool {
		l.ask(a.request(kmsg.FindCoordinator, 4))
		l.ask(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: coordinatesTransactions, CoordinatorKey: a.transaction})
		return codesIn(l.ask(a.request(kmsg.OffsetCommit, 8))) == nil && l.errorOf(initRequest(a.transaction)) == nil
	}, patience, 10*time.Millisecond)
	return a
}

// The transcript has what a user without rights hears of each request, and who hears something else.
func TestEveryRequestNeedsTheRightsThatKafkaAsksFor(t *testing.T) {
	run := simtime.Run
	if *recordFrom != "" { // Apache Kafka is not on the simulated network
		run = func(t *testing.T, test func(*testing.T)) { test(t) }
	}
	run(t, func(t *testing.T) {
		sameAsKafka(t, "testdata/rights.txt", func(admin line, addr string) (transcript string) {
			foreign := admin.addReadTopic("foreign")
			own, lines := map[string]target{}, map[string]line{}
			for i, user := range holders {
				own[user] = admin.addReadTopic(fmt.Sprintf("own%02d", i))
				foreign.group = own[user].group
				require.Empty(t, codesIn(admin.ask(foreign.request(kmsg.OffsetCommit, 8))))
				var acls []kmsg.CreateACLsRequestCreation
				for right := range strings.SplitSeq(user, "-") {
					if resource, operation, ok := strings.Cut(right, "."); ok {
						acls = append(acls, allowing(user, operation, resource, own[user].topic))
					}
				}
				admin.addUser(user, acls...)
			}
			settle()
			for _, user := range holders {
				lines[user] = dialAs(t, addr, user)
			}
			for _, p := range probes() {
				heard := map[string][]string{}
				for _, user := range holders {
					r := p.request(own[user])
					said := outcome(r, lines[user].ask(r), own[user])
					heard[said] = append(heard[said], user)
				}
				transcript += p.name + "\n"
				for _, said := range slices.Sorted(maps.Keys(heard)) {
					if heard[said][0] == "nobody" {
						heard[said] = []string{"without a right"}
					}
					transcript += fmt.Sprintf("  %s: %s\n", strings.Join(heard[said], " "), said)
				}
			}
			return transcript
		})
	})
}

// BenchmarkRight is what a produce or fetch spends on being let in, and on one topic's right, among 1,000 ACLs.
func BenchmarkRight(b *testing.B) {
	g := startGuarded(b, objectstore.NewMemory(nil))
	var acls []creation
	for i := range 1000 {
		acls = append(acls, allowing(fmt.Sprint("user", i/10), "write", "topic", fmt.Sprint("orders", i)))
	}
	dialLine(b, g.addr).addUser("user0", acls...)
	peer := access.Policy{}.Peer(access.PortKafka, nil, g.addr, nil)
	anonymous, _ := g.guard.Unnamed(peer)
	named, err := g.guard.Password(b.Context(), peer, "user0", password)
	require.NoError(b, err)
	for _, user := range []*access.Identity{anonymous, named} {
		b.Run(user.Principal(), func(b *testing.B) {
			for b.Loop() {
				c := call{guard: g.guard, user: user, api: apis[int16(kmsg.Produce)]}
				if g.guard.Check(user) != nil || !c.mayTopic("orders5") {
					b.Fatal("refused")
				}
			}
		})
	}
}
