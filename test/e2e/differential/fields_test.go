package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/brokertest"
)

// constantFields are the request fields that no sequence varies, each with the reason.
var constantFields = map[string]string{}

// A field that every request leaves at one value hides how the brokers treat a client that fills it.
func TestEveryRequestFieldVaries(t *testing.T) {
	s := newSide(brokertest.Start(t), "diff0-")
	defer s.disconnect()
	require.NoError(t, s.setUp())
	require.NoError(t, s.setUpTransactions())
	s.consumer, s.session.id, s.session.version = consumer{id: "member", epoch: 1}, 1, 13
	drawn, served := fieldValues{}, fieldValues{}
	for key, versions := range s.versions {
		for version := versions.MinVersion; version <= versions.MaxVersion; version++ {
			for _, n := range []int{1, 2} {
				request := key.Request()
				fill(reflect.ValueOf(request).Elem(), n)
				request.SetVersion(version)
				served.add(t, request)
			}
			for _, kind := range []kind{kinds[key], transactionKinds[key]} {
				for i := range min(kind.times, 1) * 100 {
					for _, producer := range s.transactors {
						producer.written[offsetsPartition] = i%2 == 0
					}
					request, _ := s.draw(step{key, version, kind}, *rand.NewPCG(uint64(version), uint64(i)))
					drawn.add(t, request)
				}
			}
		}
	}
	for name := range shareScripts {
		exchanges, err := s.runScript(name, s.versions[kmsg.ShareFetch].MaxVersion, 1)
		require.NoError(t, err, name)
		for _, e := range exchanges {
			drawn.add(t, e.request)
		}
	}
	exchanges, err := s.walkStreamsGroup(1, 10)
	require.NoError(t, err)
	for _, e := range exchanges {
		drawn.add(t, e.request)
	}
	var constant []string
	for path := range served {
		if served.varies(path) && !drawn.varies(path) {
			constant = append(constant, path)
		}
	}
	slices.Sort(constant)
	for path := range freeFields {
		assert.Contains(t, served, path, "no request has this free field")
	}
	assert.Equal(t, slices.Sorted(maps.Keys(constantFields)), constant, "vary a field in its generator or in freeFields, or give a reason")
}

// fieldValues are the values that each field had on the wire, by version.
type fieldValues map[string]map[int16]map[string]bool

func (f fieldValues) add(t *testing.T, request kmsg.Request) {
	received := kmsg.RequestForKey(request.Key())
	received.SetVersion(request.GetVersion())
	require.NoError(t, received.ReadFrom(request.AppendTo(nil)))
	name := kmsg.NameForKey(request.Key())
	walkFields(name, reflect.ValueOf(received), func(path string, v reflect.Value) {
		if f[path] == nil {
			f[path] = map[int16]map[string]bool{}
		}
		if version := request.GetVersion(); f[path][version] == nil {
			f[path][version] = map[string]bool{}
		}
		f[path][request.GetVersion()][fmt.Sprint(reflect.Indirect(v))] = true
	})
}

// varies counts within one version only: a field has its default in the versions that lack it.
func (f fieldValues) varies(path string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(f[path])), func(values map[string]bool) bool { return len(values) > 1 })
}

// fill gives every field a value that depends on n.
func fill(v reflect.Value, n int) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field, n)
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), n)
	case kind == reflect.Array:
		fill(v.Index(0), n)
	case kind == reflect.String:
		v.SetString(fmt.Sprint(n))
	case kind == reflect.Bool:
		v.SetBool(n == 1)
	default:
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
}
