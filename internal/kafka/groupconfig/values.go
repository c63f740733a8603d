package groupconfig

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
)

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

func checkOffsetReset(value string) error {
	_, err := ParseOffsetReset(value)
	return err
}

// checkDeadLetterTopic returns an error unless name is empty, which means no topic, or that of a topic which is not internal.
func checkDeadLetterTopic(name string) error {
	switch {
	case name == "":
		return nil
	case strings.HasPrefix(name, "__") || name == topicname.Schemas:
		return errors.New("must not begin with __, or be " + topicname.Schemas)
	case !topicname.IsLegal(name):
		return errors.New("must be the name of a topic, or empty")
	}
	return nil
}

// maxTagKeysBytes bounds the value of StreamsRackAwareTags.
const maxTagKeysBytes = 1000

// ParseTagKeys returns the keys in a value of StreamsRackAwareTags.
func ParseTagKeys(value string) (keys []string) {
	if strings.TrimSpace(value) == "" {
		return nil
	}
	for key := range strings.SplitSeq(value, ",") {
		keys = append(keys, strings.TrimSpace(key))
	}
	return keys
}

// checkTagKeys returns an error unless value is a list of distinct keys, which may be empty.
func checkTagKeys(value string) error {
	if len(value) > maxTagKeysBytes {
		return fmt.Errorf("must be at most %d bytes", maxTagKeysBytes)
	}
	keys := ParseTagKeys(value)
	if slices.Contains(keys, "") || len(slices.Compact(slices.Sorted(slices.Values(keys)))) < len(keys) {
		return errors.New("must be distinct keys of client tags, separated by commas")
	}
	return nil
}
