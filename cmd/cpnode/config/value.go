package config

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// value is one field of a Config as text, and a pflag.Value.
type value struct {
	kind    string             // one word for help and reference
	allowed string             // the range, for the reference; empty is any
	set     func(string) error // checks and stores; its error says what is allowed
	get     func() string
}

func (v value) Set(text string) error { return v.set(text) }
func (v value) String() string        { return v.get() }
func (v value) Type() string          { return v.kind }

// bind is the value of a field. Text that parse refuses leaves the field as it is.
func bind[T any](to *T, kind, allowed string, format func(T) string, parse func(string) (T, error)) value {
	set := func(text string) error {
		v, err := parse(text)
		if err == nil {
			*to = v
		}
		return err
	}
	return value{kind, allowed, set, func() string { return format(*to) }}
}

func asWritten(text string) string { return text }

func unchecked(text string) (string, error) { return text, nil }

// unbounded is the largest number where the meaning sets no bound.
const unbounded = math.MaxInt32

type integer interface {
	~int | ~int32 | ~int64 | ~uint64
}

// unit is what the text of a number counts.
type unit struct {
	name  string
	hint  string // what a message adds about other units
	parse func(string) (int64, error)
}

// number is stored as scale for each of its units.
func number[N integer](to *N, least, most int64, scale N, u unit) value {
	allowed := fmt.Sprintf("%d to %d", least, most)
	format := func(n N) string { return strconv.FormatInt(int64(n/scale), 10) }
	return bind(to, u.name, allowed, format, func(text string) (N, error) {
		n, err := u.parse(strings.TrimSpace(text))
		if err != nil || n < least || n > most {
			return 0, fmt.Errorf("%q is not an integer from %s%s", text, allowed, u.hint)
		}
		return N(n) * scale, nil
	})
}

func count[N integer](to *N, least, most int64) value {
	return number(to, least, most, 1, unit{"int", "", quantity.Whole})
}

func bytes[N integer](to *N, least, most int64) value {
	return number(to, least, most, 1, unit{"bytes", " bytes, or the equivalent in KiB, MiB, GiB, kB, MB or GB", quantity.Bytes})
}

// millis is a time in whole milliseconds. The field counts milliseconds, unless
// it is a time.Duration.
func millis[N ~int64](to *N, least, most int64) value {
	scale := N(1)
	if _, ok := any(to).(*time.Duration); ok {
		scale = N(time.Millisecond)
	}
	parse := func(text string) (int64, error) { return quantity.Time(text, time.Millisecond) }
	return number(to, least, most, scale, unit{"ms", " milliseconds, or the equivalent in ms, s, m, h or d", parse})
}

// minutes is a time that Kafka counts in minutes.
func minutes(to *time.Duration, least, most int64) value {
	parse := func(text string) (int64, error) { return quantity.Time(text, time.Minute) }
	return number(to, least, most, time.Minute, unit{"min", " minutes, or the equivalent in m, h or d", parse})
}

// byWord reads one of some words, in any case. expected is how a message names them.
func byWord[T any](meanings map[string]T, expected string) func(string) (T, error) {
	return func(text string) (T, error) {
		meaning, ok := meanings[strings.ToLower(strings.TrimSpace(text))]
		if !ok {
			return meaning, fmt.Errorf("%q is not %s", text, expected)
		}
		return meaning, nil
	}
}

// truths are the words for true and false in files of all kinds.
var truths = map[string]bool{"true": true, "yes": true, "on": true, "1": true, "false": false, "no": false, "off": false, "0": false}

func boolean(to *bool) value {
	return bind(to, "bool", "true, false", strconv.FormatBool, byWord(truths, "true or false"))
}

// negated is a key that is true while its field is false.
func negated(to *bool) value {
	parse := byWord(truths, "true or false")
	return bind(to, "bool", "true, false", func(off bool) string { return strconv.FormatBool(!off) }, func(text string) (bool, error) {
		on, err := parse(text)
		return !on, err
	})
}

func oneOf(to *string, words ...string) value {
	meanings := map[string]string{}
	for _, word := range words {
		meanings[strings.ToLower(word)] = word
	}
	return bind(to, "word", strings.Join(words, ", "), asWritten, byWord(meanings, strings.Join(words, " or ")))
}

var levels = map[string]slog.Level{
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "warning": slog.LevelWarn, "error": slog.LevelError,
}

func level(to *slog.Level) value {
	format := func(l slog.Level) string { return strings.ToLower(l.String()) }
	return bind(to, "word", "debug, info, warn, error", format, byWord(levels, "debug, info, warn or error"))
}

// text is a string that Validate checks, where anything is to be checked.
func text(to *string, allowed string) value { return bind(to, "string", allowed, asWritten, unchecked) }

// listText is a list that Validate checks.
func listText(to *string, allowed string) value {
	return bind(to, "list", allowed, asWritten, unchecked)
}

func address(to *string, mayBeEmpty bool) value {
	return bind(to, "address", "host:port", asWritten, func(text string) (string, error) {
		_, port, err := net.SplitHostPort(text)
		if err == nil {
			_, err = net.LookupPort("tcp", port)
		}
		if err != nil && (text != "" || !mayBeEmpty) {
			return "", fmt.Errorf("%q is not host:port", text)
		}
		return text, nil
	})
}

func peers(to *[]raftnode.Peer) value {
	return bind(to, "list", "id=host:port,...", peer.FormatList, func(text string) ([]raftnode.Peer, error) {
		list, err := ParsePeers(text)
		if err != nil {
			return nil, fmt.Errorf("%w; separate multiple values with commas", err)
		}
		return list, nil
	})
}

// nameList is names with commas between them.
func nameList(to *[]string) value {
	format := func(names []string) string { return strings.Join(names, ",") }
	return bind(to, "list", "name,...", format, func(text string) ([]string, error) { return split(text, ","), nil })
}

// split is the items of a list, without the spaces around them and without empty ones.
func split(text, separator string) (items []string) {
	for item := range strings.SplitSeq(text, separator) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

func clusterID(to *string) value {
	return bind(to, "string", "32 hexadecimal digits", asWritten, func(text string) (string, error) {
		id := strings.ToLower(text)
		if id != "" && (len(id) != 32 || strings.Trim(id, "0123456789abcdef") != "") {
			return "", fmt.Errorf("%q is not a cluster ID of 32 hexadecimal digits; cpnode archive status shows it", text)
		}
		return id, nil
	})
}
