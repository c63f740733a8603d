// Package packedint writes and reads the integers of msgpack in byte slices. A commit is little else, and the library makes several calls
// for each.
package packedint

import (
	"encoding/binary"
	"math"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Append writes the shortest form, which is unsigned unless n is negative.
func Append(dst []byte, n int64) []byte {
	switch {
	case n >= -32 && n <= math.MaxInt8:
		return append(dst, byte(n))
	case n >= 0 && n <= math.MaxUint8:
		return append(dst, msgpcode.Uint8, byte(n))
	case n >= 0 && n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, msgpcode.Uint16), uint16(n))
	case n >= 0 && n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, msgpcode.Uint32), uint32(n))
	case n >= 0:
		return binary.BigEndian.AppendUint64(append(dst, msgpcode.Uint64), uint64(n))
	case n >= math.MinInt8:
		return append(dst, msgpcode.Int8, byte(n))
	case n >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(dst, msgpcode.Int16), uint16(n))
	case n >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(dst, msgpcode.Int32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, msgpcode.Int64), uint64(n))
}

// Usual reads an integer from -32 to math.MaxInt64 in a form that Append writes. size is 0 if data begins with anything else.
func Usual(data []byte) (n int64, size int) {
	if len(data) == 0 {
		return 0, 0
	}
	switch code := data[0]; {
	case msgpcode.IsFixedNum(code):
		return int64(int8(code)), 1
	case code == msgpcode.Uint8 && len(data) > 1:
		return int64(data[1]), 2
	case code == msgpcode.Uint16 && len(data) > 2:
		return int64(binary.BigEndian.Uint16(data[1:])), 3
	case code == msgpcode.Uint32 && len(data) > 4:
		return int64(binary.BigEndian.Uint32(data[1:])), 5
	case code == msgpcode.Uint64 && len(data) > 8 && data[1] <= math.MaxInt8:
		return int64(binary.BigEndian.Uint64(data[1:])), 9
	}
	return 0, 0
}
