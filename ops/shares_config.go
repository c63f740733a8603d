package ops

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
)

// The keys of a share group's config.
const (
	ShareAssignmentInterval = "share.assignment.interval.ms"
	ShareAutoOffsetReset    = "share.auto.offset.reset"
	ShareDeliveryLimit      = "share.delivery.count.limit"
	ShareHeartbeatInterval  = "share.heartbeat.interval.ms"
	ShareIsolationLevel     = "share.isolation.level"
	ShareMaxLocks           = "share.partition.max.record.locks"
	ShareLockDuration       = "share.record.lock.duration.ms"
	ShareRenew              = "share.renew.acknowledge.enable"
	ShareSessionTimeout     = "share.session.timeout.ms"
)

var shareConfigKeys = []string{
	ShareAssignmentInterval, ShareAutoOffsetReset, ShareDeliveryLimit, ShareHeartbeatInterval, ShareIsolationLevel, ShareMaxLocks,
	ShareLockDuration, ShareRenew, ShareSessionTimeout,
}

// The keys that give a share group a dead-letter topic (KIP-1191).
const (
	ShareDeadLetterTopic = "errors.deadletterqueue.topic.name"
	ShareDeadLetterCopy  = "errors.deadletterqueue.copy.record.enable"
)

var deadLetterConfigKeys = []string{ShareDeadLetterCopy, ShareDeadLetterTopic}

// OffsetReset says where a share group starts to read a partition. The zero value means the latest offset.
type OffsetReset struct {
	// Earliest selects the log start offset.
	Earliest bool
	// ByDuration selects the first record that is at most Duration old.
	ByDuration bool
	Duration   time.Duration
}

// isoDuration matches the subset of ISO 8601 that Java's Duration accepts, without negative numbers.
var isoDuration = regexp.MustCompile(`(?i)^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:[.,]\d{0,9})?)S)?)?$`)

// ParseOffsetReset parses a value of share.auto.offset.reset.
func ParseOffsetReset(value string) (OffsetReset, error) {
	if value == "latest" || value == "earliest" {
		return OffsetReset{Earliest: value == "earliest"}, nil
	}
	text, named := strings.CutPrefix(value, "by_duration:")
	parts := isoDuration.FindStringSubmatch(text)
	// The pattern also matches a duration that ends in P or T without any number, which is not valid.
	if !named || parts == nil || len(value) > 64 || strings.ContainsAny(text[len(text)-1:], "PpTt") {
		return OffsetReset{}, errors.New("must be latest, earliest, or by_duration: and an ISO 8601 duration, such as by_duration:PT1H")
	}
	var seconds float64
	for i, unit := range []float64{24 * 60 * 60, 60 * 60, 60, 1} {
		n, _ := strconv.ParseFloat(strings.Replace(parts[1+i], ",", ".", 1), 64) // a part that is absent is 0
		seconds += n * unit
	}
	const longest = math.MaxInt64 / int64(time.Second)
	return OffsetReset{ByDuration: true, Duration: time.Duration(min(seconds, float64(longest)) * float64(time.Second))}, nil
}

// CheckGroupConfig returns an error if value is malformed for key, which must be a known key. It does not check bounds, which
// depend on the brokers' configuration.
func CheckGroupConfig(key, value string) (err error) {
	switch key {
	case ShareAutoOffsetReset:
		_, err = ParseOffsetReset(value)
	case ShareIsolationLevel:
		err = checkEither(value, "read_committed", "read_uncommitted")
	case ShareDeadLetterTopic:
		err = checkDeadLetterTopic(value)
	case ShareRenew, ShareDeadLetterCopy, StreamsAssignorOffload:
		err = checkEither(value, "true", "false")
	case StreamsAssignor:
		err = checkStreamsAssignor(value)
	case StreamsRackAwareTags:
		err = checkTagKeys(value)
	case StreamsAcceptableRecoveryLag:
		err = checkRecoveryLag(value)
	case ShareDeliveryLimit, ShareMaxLocks, StreamsStandbyReplicas, StreamsWarmupReplicas:
		err = checkWholeNumber(value, "a number")
	default:
		err = checkWholeNumber(value, "a number of milliseconds")
	}
	if err != nil {
		return fmt.Errorf("%s: %.100q %w", key, value, err)
	}
	return nil
}

// checkDeadLetterTopic returns an error unless name is empty, which means no topic, or that of a topic which is not internal.
func checkDeadLetterTopic(name string) error {
	switch {
	case name == "":
		return nil
	case strings.HasPrefix(name, "__") || name == topicname.Schemas:
		return errors.New("must not begin with __, or be " + topicname.Schemas)
	case CheckTopicName(name) != nil:
		return errors.New("must be the name of a topic, or empty")
	}
	return nil
}

// checkEither returns an error unless value is one of the two given strings.
func checkEither(value, one, other string) error {
	if value != one && value != other {
		return fmt.Errorf("must be %s or %s", one, other)
	}
	return nil
}

// checkWholeNumber returns an error unless value is a non-negative 32-bit integer in canonical form. what describes it in the error.
func checkWholeNumber(value, what string) error {
	if n, err := strconv.ParseInt(value, 10, 32); err != nil || n < 0 || strconv.FormatInt(n, 10) != value {
		return errors.New("must be " + what)
	}
	return nil
}
