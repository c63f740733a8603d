package groupconfig

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// This file has the vocabulary of the table in keys.go: a constructor for each type of value, and the optional properties.

// property sets one of the optional fields of a key.
type property func(*Key)

func brokerBounds(k *Key)       { k.BrokerBounds = true }
func describedOnlyIfSet(k *Key) { k.DescribedOnlyIfSet = true }
func boolean(k *Key)            { k.Kind = topicconfig.Boolean }
func list(k *Key)               { k.Kind = topicconfig.List }

// inert marks a key that is stored only so that Kafka's tools find it.
func inert(reason string) property {
	return func(k *Key) {
		k.inertReason = reason
		k.Doc = "This config has no effect: " + reason + "."
	}
}

// declare adds a key to the table. It panics on a mistake, so that no process starts with one.
func declare(key Key, properties []property) *Key {
	for _, set := range properties {
		set(&key)
	}
	if key.check(key.Default) != nil || byName[key.Name] != nil {
		panic("groupconfig: " + key.Name + " has an invalid default, or is declared twice")
	}
	byName[key.Name] = &key
	return &key
}

// text declares a string with a syntax of its own.
func text(groupType GroupType, name, defaultValue string, check func(string) error, rule, doc string, properties ...property) *Key {
	key := Key{Name: name, GroupType: groupType, Kind: topicconfig.String, Default: defaultValue, Rule: rule, Doc: doc, check: check}
	return declare(key, properties)
}

// oneOf declares a key whose default is the first of its values.
func oneOf(groupType GroupType, name string, values []string, doc string, properties ...property) *Key {
	check := func(value string) error {
		if !slices.Contains(values, value) {
			return errors.New("must be " + strings.Join(values, " or "))
		}
		return nil
	}
	return text(groupType, name, values[0], check, strings.Join(values, ", "), doc, properties...)
}

// integer declares a number with 32 bits.
func integer(groupType GroupType, name string, within Range, doc string, properties ...property) *Key {
	return number(Key{Name: name, GroupType: groupType, Kind: topicconfig.Int, Range: within, Doc: doc}, 32, properties)
}

// long declares a number with 64 bits.
func long(groupType GroupType, name string, within Range, doc string, properties ...property) *Key {
	return number(Key{Name: name, GroupType: groupType, Kind: topicconfig.Long, Range: within, Doc: doc}, 64, properties)
}

// number declares a key whose values are non-negative integers in canonical form.
func number(key Key, bits int, properties []property) *Key {
	rule := "must be a number"
	if strings.HasSuffix(key.Name, ".ms") {
		rule += " of milliseconds"
	}
	key.Default = strconv.FormatInt(key.Range.Default, 10)
	key.check = func(value string) error {
		n, err := strconv.ParseInt(value, 10, bits)
		if err != nil || n < 0 || strconv.FormatInt(n, 10) != value {
			return errors.New(rule)
		}
		return nil
	}
	return declare(key, properties)
}
