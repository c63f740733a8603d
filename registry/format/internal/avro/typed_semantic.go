package avro

import "github.com/cpnode/cpnode/internal/kafka/datum"

// untypedLogicals has the logical types that keep the kind of their underlying type, which is the value here.
var untypedLogicals = map[string]string{
	"time-millis": "int", "time-micros": "long", "timestamp-nanos": "long", "local-timestamp-nanos": "long",
	"uuid": "fixed", "duration": "fixed",
}

// setSemantic reads the properties that the converters of Confluent and Apicurio write, or else the logical type.
func (t *typed) setSemantic() {
	n := t.node
	name, _ := n.source.StringMember("connect.name")
	t.typ.Semantic = datum.SemanticOf(name)
	switch {
	case t.typ.Kind == datum.String && n.isDecimal():
		t.typ.Semantic = datum.ConnectDecimal
		t.typ.Declared = &datum.Digits{Precision: n.precision, Scale: n.scale}
	case t.typ.Kind == datum.Binary && name == datum.ConnectDecimal:
		t.typ.Declared = datum.ConnectDigits(n.connectParameter)
	case t.typ.Semantic == "" && untypedLogicals[n.logical] == n.kind && n.hasLogicalSize():
		t.typ.Semantic = datum.AvroPrefix + n.logical
	}
}

func (n *node) hasLogicalSize() bool {
	sizes := map[string]int{"uuid": 16, "duration": 12}
	return n.size == sizes[n.logical]
}

func (n *node) connectParameter(name string) (value string) {
	if parameters := n.source.Member("connect.parameters"); parameters != nil {
		value, _ = parameters.StringMember(name)
	}
	return value
}
