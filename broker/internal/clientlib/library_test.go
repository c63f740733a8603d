package clientlib

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func named(name, version string) Library {
	return Of(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: version})
}

func TestKafkaGoIsToldFromAiokafkaByItsRequests(t *testing.T) {
	library := Of(&kmsg.ApiVersionsRequest{})
	require.False(t, library.Refine(&kmsg.ProduceRequest{Version: 7}))
	require.False(t, library.Needs(StayConnected, nil))
	require.True(t, library.Refine(&kmsg.ProduceRequest{Version: 8}))
	require.True(t, library.Needs(StayConnected, nil))
	require.False(t, library.Refine(&kmsg.ProduceRequest{Version: 8}), "it is known already")

	for _, other := range []Library{{}, named("kgo", "1")} {
		require.False(t, other.Refine(&kmsg.ProduceRequest{Version: 8}))
	}
}

// rulesOf returns all that a library needs for a request.
func rulesOf(library Library, request kmsg.Request) (rules []Rule) {
	for rule := range ruleCount {
		if library.Needs(rule, request) {
			rules = append(rules, rule)
		}
	}
	return rules
}

func TestEachLibraryNeedsExactlyItsRules(t *testing.T) {
	var unnamed Library
	nameless := Of(&kmsg.ApiVersionsRequest{})
	kafkaGo := nameless
	require.True(t, kafkaGo.Refine(&kmsg.FetchRequest{Version: 10}))
	transactional := &kmsg.ProduceRequest{Version: 7, TransactionID: new("tx")}
	oneTopic := &kmsg.MetadataRequest{Topics: make([]kmsg.MetadataRequestTopic, 1)}
	oldestFind := &kmsg.FindCoordinatorRequest{}

	redirected := []Rule{Redirect, RedirectInDrain}
	franzGo := []Rule{Redirect, RedirectInDrain, RepeatRedirects, ServePlainProducer, ServeNewConnection, ReadAhead}
	librdkafka := []Rule{MoveBetweenTransactions, WakeOffsetSender, AcceptEmptyAbort}
	sarama := []Rule{RedirectInDrain, DismissAtHeartbeat}
	anyKafkaGo := []Rule{GuessCoordinator, DismissAtHeartbeat, DismissAfterBalancer, StayConnected}
	anyKafkajs := []Rule{GuessCoordinator, WithholdRejoinErrors}
	and := func(rules []Rule, more ...Rule) []Rule { return append(more, rules...) }

	covered := map[Rule]bool{}
	for name, c := range map[string]struct {
		library Library
		request kmsg.Request
		want    []Rule
	}{
		"an unknown library":        {named("unheard-of", "1"), transactional, nil},
		"aiokafka":                  {nameless, &kmsg.MetadataRequest{Version: 5}, nil},
		"Java":                      {named("apache-kafka-java", "4.4.0"), oldestFind, and(redirected, Pace)},
		"kafka-python":              {named("kafka-python", "1"), nil, redirected},
		"franz-go":                  {named("kgo", "1"), nil, franzGo},
		"librdkafka":                {named("librdkafka", "1"), &kmsg.ProduceRequest{}, and(librdkafka, redirected...)},
		"a binding of Confluent":    {named("confluent-kafka-go", "1"), nil, and(librdkafka, redirected...)},
		"another binding":           {named("binding", "1-rdkafka-2"), transactional, and(librdkafka, GuardPurges)},
		"librdkafka, all topics":    {named("librdkafka", "1"), &kmsg.MetadataRequest{}, and(librdkafka, redirected...)},
		"librdkafka, one topic":     {named("rdkafka", "1"), oneTopic, and(librdkafka, ListCrashedBroker)},
		"sarama before 1.50":        {named("sarama", "1"), &kmsg.ProduceRequest{Version: 7}, sarama},
		"sarama from 1.50":          {named("sarama", "1"), &kmsg.ProduceRequest{Version: 8}, and(sarama, Redirect)},
		"sarama, a consumer":        {named("sarama", "1"), &kmsg.FetchRequest{Version: 11}, sarama},
		"platformatic, named":       {named("platformatic-kafka", "1"), &kmsg.MetadataRequest{Version: 13}, []Rule{NameOneLeader}},
		"platformatic, unnamed":     {unnamed, &kmsg.MetadataRequest{Version: 12}, and(anyKafkajs, NameOneLeader)},
		"kafka-go, not revealed":    {nameless, oldestFind, []Rule{GuessCoordinator}},
		"kafka-go, Produce":         {kafkaGo, &kmsg.ProduceRequest{Version: 8}, anyKafkaGo},
		"kafka-go, Fetch":           {kafkaGo, &kmsg.FetchRequest{Version: 10}, and(anyKafkaGo, RedirectInDrain)},
		"kafka-go, a Reader's view": {kafkaGo, &kmsg.MetadataRequest{Version: 6}, anyKafkaGo},
		"kafka-go, a Writer's view": {kafkaGo, &kmsg.MetadataRequest{Version: 8}, and(anyKafkaGo, RenewSharedAddress)},
		"kafka-go, a new member":    {kafkaGo, &kmsg.JoinGroupRequest{}, anyKafkaGo},
		"kafka-go, a rejoin":        {kafkaGo, &kmsg.JoinGroupRequest{MemberID: "m"}, and(anyKafkaGo, FollowGroup)},
		"kafka-go, SyncGroup":       {kafkaGo, &kmsg.SyncGroupRequest{}, and(anyKafkaGo, AwaitHeartbeat)},
		"kafka-go, Heartbeat":       {kafkaGo, &kmsg.HeartbeatRequest{}, and(anyKafkaGo, AwaitHeartbeat)},
		"kafkajs, first connection": {Of(&kmsg.ApiVersionsRequest{Version: 2}), &kmsg.FetchRequest{Version: 11}, anyKafkajs},
		"kafkajs, Fetch":            {unnamed, &kmsg.FetchRequest{Version: 11}, and(anyKafkajs, RedirectInDrain)},
		"kafkajs, Produce":          {unnamed, &kmsg.ProduceRequest{Version: 7}, anyKafkajs},
		"kafkajs, a transaction":    {unnamed, transactional, and(anyKafkajs, MoveAtProduce, PromptMetadata)},
		"kafkajs, Metadata":         {unnamed, &kmsg.MetadataRequest{Version: 6}, and(anyKafkajs, NameOneLeader)},
		"kafkajs, SyncGroup":        {unnamed, &kmsg.SyncGroupRequest{Version: 3}, and(anyKafkajs, AwaitHeartbeat)},
		"kafkajs, Heartbeat":        {unnamed, &kmsg.HeartbeatRequest{Version: 3}, and(anyKafkajs, AwaitHeartbeat, DismissAtHeartbeat)},
		"kafkajs, OffsetCommit":     {unnamed, &kmsg.OffsetCommitRequest{Version: 5}, and(anyKafkajs, RejoinAfterFailedCommit)},
		"kafkajs, TxnOffsetCommit":  {unnamed, &kmsg.TxnOffsetCommitRequest{Version: 1}, and(anyKafkajs, FollowGroup)},
		"not a version of kafkajs":  {unnamed, &kmsg.HeartbeatRequest{Version: 4}, anyKafkajs},
	} {
		require.ElementsMatch(t, c.want, rulesOf(c.library, c.request), name)
		for _, rule := range c.want {
			covered[rule] = true
		}
	}
	require.Len(t, covered, int(ruleCount), "a rule that no library needs should go")
}
