package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// facts are the fields of a response by their paths. An element of a list stands under its name, so neither the
// order nor a repetition counts.
type facts map[string]string

// particular are the fields that name a cluster, tell the time, or are prose.
var particular = strings.Fields(`Version UnknownTags ThrottleMillis ErrorMessage ErrorRecords Documentation ConfigSynonyms
	Brokers ClusterID ControllerID NodeID Host Port Leader LeaderID Replicas ISR CurrentLeader TopicID MemberID ProducerID
	ApiKeys SupportedFeatures FinalizedFeatures FinalizedFeaturesEpoch Nodes CurrentVoters Dir TotalBytes UsableBytes Size
	SupportedMechanisms LastTimestamp Epoch AssignmentEpoch MemberEpoch GroupEpoch AcknowledgeErrorMessage Records`)

// identifying are the fields that name an element.
var identifying = strings.Fields(`Topic Partition Group GroupID Key ResourceType ResourceName Name User Mechanism Principal Operation
	TransactionalID ResourcePatternType Host PermissionType`)

func (s *side) factsOf(response kmsg.Response) facts {
	f := facts{}
	s.collect(f, "", reflect.ValueOf(response))
	return f
}

func (f facts) failed() bool {
	for path, value := range f {
		if strings.HasSuffix(path, "ErrorCode") && value != "NONE" {
			return true
		}
	}
	return false
}

func (s *side) collect(f facts, path string, v reflect.Value) {
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
		f[path] = ""
	case v.Kind() == reflect.Struct:
		s.collectFields(f, path, v)
	case strings.HasSuffix(path, "AcquiredRecords"):
		f[path] = rangesIn(v.Interface().([]acquiredRange))
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			if name, ours := s.nameOf(v.Index(i), i); ours {
				s.collect(f, path+"["+name+"]", v.Index(i))
			}
		}
	case strings.HasSuffix(path, "ErrorCode"):
		if f[path] = "NONE"; v.Int() != 0 {
			f[path] = kerr.TypedErrorForCode(int16(v.Int())).Message
		}
	case strings.HasSuffix(path, "RecordBatches"):
		f[path] = batchesIn(v.Bytes())
	case (strings.HasSuffix(path, "Timestamp") || strings.HasSuffix(path, "Time")) && v.Int() > firstTimestamp+1e9:
		f[path] = "now"
	case strings.HasSuffix(path, "SubscribedTopics"):
		f[path] = strings.ReplaceAll(fmt.Sprint(slices.Sorted(slices.Values(v.Interface().([]string)))), s.prefix, "")
	case strings.HasSuffix(path, "SessionID"):
		f[path] = fmt.Sprint(v.Int() != 0)
	default:
		f[path] = strings.ReplaceAll(fmt.Sprint(v.Interface()), s.prefix, "")
	}
}

// collectFields keeps only the code of what has failed: clients look at nothing else then.
func (s *side) collectFields(f facts, path string, v reflect.Value) {
	code := v.FieldByName("ErrorCode")
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if !slices.Contains(particular, name) && !slices.Contains(identifying, name) && (!code.IsValid() || code.Int() == 0 || name == "ErrorCode") {
			s.collect(f, path+"."+name, v.Field(i))
		}
	}
}

// foreign matches what other sequences have left, and Kafka's internal topics.
var foreign = regexp.MustCompile(`diff[0-9a-f]+-|^__(consumer|transaction|share)`)

func (s *side) nameOf(element reflect.Value, index int) (name string, ours bool) {
	var parts []string
	for _, field := range identifying {
		if v := reflect.Indirect(element.FieldByName(field)); v.IsValid() && (v.Kind() != reflect.String || v.Len() > 0) {
			parts = append(parts, fmt.Sprint(v.Interface()))
		}
	}
	if id := element.FieldByName("TopicID"); id.IsValid() && len(parts) == 0 {
		parts = []string{"?"}
		for topic, known := range s.topicIDs {
			if known == id.Interface() {
				parts[0] = topic
			}
		}
	}
	if len(parts) > 0 && parts[len(parts)-1] == fmt.Sprint(s.broker) && !element.FieldByName("Partition").IsValid() && !element.FieldByName("Mechanism").IsValid() {
		parts[len(parts)-1] = "self"
	}
	name = strings.ReplaceAll(strings.Join(parts, " "), s.prefix, "")
	if len(parts) == 0 && !element.FieldByName("Group").IsValid() && !element.FieldByName("Topic").IsValid() {
		name = fmt.Sprint("#", index)
	}
	return name, !foreign.MatchString(name)
}

const codecBits = 0b111

// batchesIn is the offsets and codecs of whole record batches.
func batchesIn(data []byte) string {
	var offsets []string
	for batch := (kmsg.RecordBatch{}); len(data) > 0 && batch.ReadFrom(data) == nil; data = data[12+batch.Length:] {
		offsets = append(offsets, fmt.Sprintf("%d+%d/%d", batch.FirstOffset, batch.NumRecords, batch.Attributes&codecBits))
	}
	return strings.Join(offsets, " ")
}

// difference is one fact that the two brokers state differently.
type difference struct{ request, path, cpnode, kafka string }

func (d difference) String() string {
	return fmt.Sprintf("%s%s: cpnode %s, Kafka %s", d.request, d.path, d.cpnode, d.kafka)
}

var names, numbers = regexp.MustCompile(`\[[^\]]*\]`), regexp.MustCompile(`\d+`)

// kind is the same for the differences that one fault causes.
func (d difference) kind() string {
	return numbers.ReplaceAllString(names.ReplaceAllString(d.String(), ""), "N")
}

// differences leaves out what follows from a different error code.
func differences(request string, cpnode, kafka facts) (all []difference) {
	paths := slices.Concat(slices.Collect(maps.Keys(cpnode)), slices.Collect(maps.Keys(kafka)))
	slices.Sort(paths)
	paths = slices.Compact(paths)
	quoted := func(f facts, path string) string {
		if value, ok := f[path]; ok {
			return fmt.Sprintf("%.80q", value)
		}
		return "nothing"
	}
	if cpnode["connection"] != kafka["connection"] {
		return []difference{{request, " connection", cmp.Or(cpnode["connection"], "open"), cmp.Or(kafka["connection"], "open")}}
	}
	var explained []string // the paths of elements whose codes differ
	for _, path := range paths {
		if element, isCode := strings.CutSuffix(path, ".ErrorCode"); isCode && cpnode[path] != kafka[path] {
			explained = append(explained, element+".")
		}
	}
	for _, path := range paths {
		follows := slices.ContainsFunc(explained, func(element string) bool { return strings.HasPrefix(path, element) && path != element+"ErrorCode" })
		if got, want := quoted(cpnode, path), quoted(kafka, path); got != want && !follows {
			all = append(all, difference{request, path, got, want})
		}
	}
	return all
}

var noise = regexp.MustCompile(`,?"(UnknownTags":\{\}|\w+":null|\w*ID":\[[\d,]+\]|Records":"[^"]*")|diff[0-9a-f]+-`)

// describe is a request for people.
func describe(r kmsg.Request) string {
	text, _ := json.Marshal(r) // it has only plain fields
	if produce, ok := r.(*kmsg.ProduceRequest); ok {
		if b := new(kmsg.RecordBatch); b.ReadFrom(produce.Topics[0].Partitions[0].Records) == nil {
			text = fmt.Appendf(text, " attributes %#x, producer %d, epoch %d, sequence %d", b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence)
		}
	}
	return fmt.Sprintf("%.1500s", noise.ReplaceAll(text, nil))
}
