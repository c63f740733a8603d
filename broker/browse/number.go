package browse

import (
	"encoding/binary"
	"math"
	"strconv"
)

// number is the text of a filter as a number.
type number struct {
	isValid, isInteger bool
	integer            int64
	float              float64
}

func parseNumber(text string) number {
	integer, notInteger := strconv.ParseInt(text, 10, 64)
	float, notFloat := strconv.ParseFloat(text, 64)
	return number{isValid: notFloat == nil, isInteger: notInteger == nil, integer: integer, float: float}
}

// isEncodedAs reports whether Kafka's Integer, Long or Double serializer writes the number as data.
func (n number) isEncodedAs(data []byte) bool {
	const integerBytes, longBytes = 4, 8
	switch {
	case n.isInteger && len(data) == integerBytes:
		return n.integer == int64(int32(binary.BigEndian.Uint32(data)))
	case n.isValid && len(data) == longBytes:
		bits := binary.BigEndian.Uint64(data)
		isLong := n.isInteger && n.integer == int64(bits)
		return isLong || n.float == math.Float64frombits(bits)
	}
	return false
}
