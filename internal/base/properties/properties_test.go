package properties

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func TestSyntax(t *testing.T) {
	for text, want := range map[string]File{
		"a=1\nb : 2\n c\t3\nd":             {{"a", "1", 1}, {"b", "2", 2}, {"c", "3", 3}, {"d", "", 4}},
		"# a=1\\\n! b\nc==x # y ":          {{"c", "=x # y ", 3}},
		"a=1,\\\n   2,\\\n#3\nb=\\\\\n":    {{"a", "1,2,#3", 1}, {"b", `\`, 4}},
		"a=1\\\n\nb=2\\":                   {{"a", "1", 1}, {"b", "2", 3}},
		`a\ b\=c=\t\n\q\u00e9\ud83d\ude00`: {{"a b=c", "\t\nqé😀", 1}},
		"a=1\nb=2\na=3":                    {{"b", "2", 2}, {"a", "3", 3}},
		"a=1\rb=2\r\nc=3":                  {{"a", "1", 1}, {"b", "2", 2}, {"c", "3", 3}},
		"\\\n#a=1":                         nil,
	} {
		got, err := Parse([]byte(text))
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func inUTF16(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestEncodings(t *testing.T) {
	const text = "rack=zü\\\r\n  rich\r\n"
	for name, data := range map[string][]byte{
		"UTF-8": []byte(text), "UTF-8 with a mark": []byte("\ufeff" + text), "ISO-8859-1": []byte(strings.ReplaceAll(text, "ü", "\xfc")),
		"UTF-16LE with a mark": inUTF16(binary.LittleEndian, "\ufeff"+text),
		"UTF-16BE with a mark": inUTF16(binary.BigEndian, "\ufeff"+text),
	} {
		got, err := Parse(data)
		require.NoError(t, err, name)
		require.Equal(t, File{{"rack", "zürich", 1}}, got, name)
	}
}

func TestErrorsQuoteNothing(t *testing.T) {
	for text, says := range map[string]string{
		"a=1\nb=C:\\users\\secret": "line 2: ", `b=secret\u12`: "line 1: ", "secret\x00\x01": "is not text",
		string(inUTF16(binary.LittleEndian, "b=secret")): "with a byte order mark",
	} {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, says)
		require.NotContains(t, err.Error(), "secret")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("a\\\\\\\n\\=\\u0041\\"))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := Parse(data)
		for i := 1; i < len(all); i++ {
			require.Less(t, all[i-1].Line, all[i].Line)
		}
	})
}
