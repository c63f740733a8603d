package datum

import (
	"strconv"
	"strings"
)

// The values of Type.Semantic that more than one format uses, or that are not Connect's own.
const (
	ConnectDecimal       = "org.apache.kafka.connect.data.Decimal"
	VariableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
	ProtobufTimeOfDay    = "google.type.TimeOfDay"
	// Base64 marks the text in which JSON holds Connect's bytes.
	Base64 = "base64"
	// AvroPrefix precedes a logical type of Avro that has no Kind.
	AvroPrefix = "avro."
)

// SemanticOf returns the name of a Connect schema if it is that of a logical type, and "" if it only names a record.
func SemanticOf(name string) string {
	for _, prefix := range []string{"org.apache.kafka.connect.data.", "io.debezium.time.", "io.debezium.data."} {
		if strings.HasPrefix(name, prefix) {
			return name
		}
	}
	return ""
}

// Digits are the parameters of a decimal as a schema declares them, so they may be beyond the bounds of a Type. A missing Precision is 0.
type Digits struct{ Precision, Scale int }

// ConnectDigits reads the parameters of Connect's Decimal. It returns nil if they have no scale.
func ConnectDigits(parameter func(name string) string) *Digits {
	scale, err := strconv.ParseInt(parameter("scale"), 10, 32)
	if err != nil {
		return nil
	}
	precision, _ := strconv.Atoi(parameter("connect.decimal.precision"))
	return &Digits{Precision: precision, Scale: int(scale)}
}

// Approximate is a Reader that reads Connect's decimals as doubles, which the tables of release 0.5.0 depend on.
type Approximate interface {
	// Exact returns a reader that gives them the kind JSON instead: a number, or the unscaled bytes in base64.
	Exact() Reader
}
