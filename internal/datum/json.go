package datum

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// AppendQuoted appends text as a JSON string.
func AppendQuoted(b []byte, text string) []byte {
	b, _ = jsontext.AppendQuote(b, text) // it replaces what is not UTF-8
	return b
}

// AppendJSON appends a value as JSON. Times and decimals are strings, and bytes are in base64.
func AppendJSON(b []byte, t *Type, v *Value) []byte {
	if !v.Present {
		return append(b, "null"...)
	}
	switch t.Kind {
	case Boolean:
		return strconv.AppendBool(b, v.Int != 0)
	case Int, Long:
		return strconv.AppendInt(b, v.Int, 10)
	case Float:
		return appendFloat(b, v.Float64(), 32)
	case Double:
		return appendFloat(b, v.Float64(), 64)
	case JSON:
		return append(b, v.Bytes...)
	case Struct, List, Map:
		return AppendItems(b, t, v, func(b []byte, field int, item *Value) []byte { return AppendJSON(b, t.Fields[field].Type, item) })
	}
	return AppendQuoted(b, textOf(t, v))
}

// AppendItems appends a Struct, a List or a Map as JSON. appendItem gets the index of an item's type in t.Fields. If it appends nothing,
// the item is left out.
func AppendItems(b []byte, t *Type, v *Value, appendItem func(b []byte, field int, item *Value) []byte) []byte {
	brackets := "{}"
	if t.Kind == List {
		brackets = "[]"
	}
	b = append(b, brackets[0])
	empty := len(b)
	for i := 0; i < len(v.Items); i++ {
		before := len(b)
		if before > empty {
			b = append(b, ',')
		}
		field := 0
		switch t.Kind {
		case Struct:
			field = i
			b = append(AppendQuoted(b, t.Fields[i].Name), ':')
		case Map:
			b = append(AppendQuoted(b, textOf(t.Fields[0].Type, &v.Items[i])), ':')
			field = 1
			i++
		}
		named := len(b)
		b = appendItem(b, field, &v.Items[i])
		if len(b) == named {
			b = b[:before]
		}
	}
	return append(b, brackets[1])
}

func textOf(t *Type, v *Value) string {
	switch t.Kind {
	case Date:
		return time.UnixMicro(v.Int * MicrosPerDay).UTC().Format(time.DateOnly)
	case Timestamp:
		return time.UnixMicro(v.Int).UTC().Format("2006-01-02T15:04:05.999999")
	case TimestampTZ:
		return time.UnixMicro(v.Int).UTC().Format(time.RFC3339Nano)
	case Decimal:
		return DecimalText(v.Bytes, t.Scale)
	case Binary:
		return base64.StdEncoding.EncodeToString(v.Bytes)
	case String:
		return string(v.Bytes)
	}
	return string(AppendJSON(nil, t, v))
}

func appendFloat(b []byte, f float64, bits int) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return AppendQuoted(b, strconv.FormatFloat(f, 'g', -1, bits))
	}
	return jsontext.AppendFloat(b, f, bits)
}
