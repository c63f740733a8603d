package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// keywords are the attributes that RFC 2253 has names for.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is named as encoding/asn1 wants the name of a set.
type attributeSET []attribute

// Subject is the name of a certificate's user as Kafka writes it: RFC 2253, the last part first. Go's own form
// reorders the parts and knows other keywords, so ACLs that were written for Kafka would not match it.
func Subject(cert *x509.Certificate) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &sets); err != nil {
		return ""
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		attributes := make([]string, len(set))
		for i, a := range set {
			attributes[i] = a.String()
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ",")
}

func (a attribute) String() string {
	var text string
	keyword, known := keywords[a.Type.String()]
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil || !known {
		return a.Type.String() + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	escaped := strings.TrimPrefix(pkix.Name{CommonName: text}.String(), "CN=")
	return keyword + "=" + javaEscapes.Replace(escaped)
}

// javaEscapes adds what Java escapes beyond Go.
var javaEscapes = strings.NewReplacer(`\\`, `\\`, `\#`, `\#`, "#", `\#`, "=", `\=`)
