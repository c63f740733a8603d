// Package anyrequest draws Kafka requests of any kind for property tests and fuzzers.
package anyrequest

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// Usual has, by the name of a field, values that get a request past the first checks. Those of another type
// than the field are ignored.
type Usual map[string][]any

var (
	oddStrings = []string{
		"", "x", "\xff\xfe", "a\x00b", "no/name", strings.Repeat("n", 250),
		strings.Repeat("é", 600), strings.Repeat("\xff", 2000), strings.Repeat("m", 4097),
	}
	oddNumbers = []int64{0, 1, 2, -1, -2, 7, math.MaxInt8, math.MaxInt16, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64}
)

// Draw is a request whose fields mostly have their usual values or their defaults, and now and then odd ones.
func Draw(t *rapid.T, key, version int16, usual Usual) kmsg.Request {
	r := kmsg.RequestForKey(key)
	usual.fill(t, reflect.ValueOf(r).Elem(), "")
	r.SetVersion(version)
	return r
}

func (u Usual) fill(t *rapid.T, v reflect.Value, name string) {
	odd := rapid.IntRange(0, 5).Draw(t, "odd") == 5
	switch v.Kind() {
	case reflect.Struct:
		u.fillStruct(t, v)
	case reflect.Pointer:
		if !odd {
			v.Set(reflect.New(v.Type().Elem()))
			u.fill(t, v.Elem(), name)
		}
	case reflect.Slice:
		if !odd && u.choose(t, v, name) {
			return
		}
		if n := (rapid.IntRange(0, 4).Draw(t, name)+2)%5 - 1; n >= 0 { // 1 first, and null last but one
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for i := range v.Len() {
			u.fill(t, v.Index(i), name)
		}
	case reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, name))
	default:
		if odd {
			setOdd(t, v, name)
		} else {
			u.choose(t, v, name)
		}
	}
}

func (u Usual) fillStruct(t *rapid.T, v reflect.Value) {
	if tags, ok := v.Addr().Interface().(*kmsg.Tags); ok {
		if rapid.IntRange(0, 9).Draw(t, "tag") == 9 {
			tags.Set(99, []byte("unknown"))
		}
		return
	}
	v.Addr().Interface().(interface{ Default() }).Default()
	for i := range v.NumField() {
		u.fill(t, v.Field(i), v.Type().Field(i).Name)
	}
}

func (u Usual) choose(t *rapid.T, v reflect.Value, name string) bool {
	var values []any
	for _, value := range u[name] {
		if reflect.TypeOf(value) == v.Type() {
			values = append(values, value)
		}
	}
	if len(values) > 0 {
		v.Set(reflect.ValueOf(rapid.SampledFrom(values).Draw(t, name)))
	}
	return len(values) > 0
}

func setOdd(t *rapid.T, v reflect.Value, name string) {
	switch n := rapid.SampledFrom(oddNumbers).Draw(t, name); {
	case v.Kind() == reflect.String:
		v.SetString(rapid.SampledFrom(oddStrings).Draw(t, name))
	case v.CanInt():
		v.SetInt(n)
	case v.CanUint():
		v.SetUint(uint64(n))
	case v.Kind() == reflect.Array:
		v.Index(0).SetUint(uint64(n))
	}
}
