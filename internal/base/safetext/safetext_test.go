package safetext

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesArePrintableAndStayApart(t *testing.T) {
	for name, want := range map[string]string{
		"é 日本\\n": "é 日本\\n", "a\n": `"a\n"`, `"a\n"`: `"\"a\\n\""`, "\x1b[2J\u202e\xff": `"\x1b[2J\u202e\xff"`,
	} {
		require.Equal(t, want, Name(name))
	}
}

func TestCredentialsInURLsAreHidden(t *testing.T) {
	for text, want := range map[string]string{
		"s3://id:se/cr+et@bucket/prefix":                    "s3://xxxxx@bucket/prefix",
		`Get "http://ada:p@ss@node:1/v1": refused by ada@x`: `Get "http://xxxxx@node:1/v1": refused by ada@x`,
		"https://token@node":                                "https://xxxxx@node",
		"s3://b?endpoint=http://id:secret@host:1&region=r":  "s3://xxxxx@host:1&region=r",
		"s3://b/?endpoint=http%3A%2F%2Fid%3Asecret%40host":  "s3://b/?endpoint=http%3A%2F%2Fxxxxx%40host",
		"azblob://c?account=a&sig=abc&secret_key=d":         "azblob://c?account=a&sig=xxxxx&secret_key=xxxxx",
	} {
		require.Equal(t, want, WithoutCredentials(text))
	}
	for _, text := range []string{"file:///srv/a@b", "s3://bucket/a@b?region=r", "A://:1,B://host:2", "ada@example.org"} {
		require.Equal(t, text, WithoutCredentials(text))
	}
}
