package ops

import "encoding/base64"

// Bytes is opaque data that the control plane stores for its clients. It is base64 in JSON.
type Bytes []byte

// MarshalText implements encoding.TextMarshaler.
func (b Bytes) MarshalText() ([]byte, error) { return base64.StdEncoding.AppendEncode(nil, b), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) (err error) {
	*b, err = base64.StdEncoding.AppendDecode(nil, text)
	return err
}

// Opaque implements wire.Opaque.
func (Bytes) Opaque() {}

// Content is like Bytes, but is a string, so that a struct that contains it can be compared with ==.
type Content string

// MarshalText implements encoding.TextMarshaler.
func (c Content) MarshalText() ([]byte, error) { return Bytes(c).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Content) UnmarshalText(text []byte) error {
	var b Bytes
	err := b.UnmarshalText(text)
	*c = Content(b)
	return err
}

// Opaque implements wire.Opaque.
func (Content) Opaque() {}
