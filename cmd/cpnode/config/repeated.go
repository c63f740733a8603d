package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

const severalListeners = "for several listeners use --listeners A://HOST:PORT,B://HOST:PORT with --advertised.listeners and " +
	"--listener.security.protocol.map A:PLAINTEXT,B:PLAINTEXT"

// repeatCures are for the flags that people repeat to get several listeners.
var repeatCures = map[string]string{
	"kafka.listen.addr": severalListeners, "kafka.advertised.addr": severalListeners,
	"kafka.tls.listen.addr": severalListeners, "kafka.tls.advertised.addr": severalListeners,
	"listeners": "", "advertised.listeners": "", "listener.security.protocol.map": "",
}

// flagValue is a value that remembers all that its flag was given.
type flagValue struct {
	value
	given []string
}

func (v *flagValue) Set(text string) error {
	v.given = append(v.given, text)
	return v.value.Set(text)
}

// WarnsIfRepeated reports whether a flag is that of a key. Load adds a warning if such a flag is repeated.
func WarnsIfRepeated(f *pflag.Flag) bool {
	_, ofKey := f.Value.(*flagValue)
	return ofKey
}

// warnIfRepeated says that only the last value of a flag counts. It quotes only listeners, since other values may be secrets.
func (l *Loaded) warnIfRepeated(k Key, f *pflag.Flag) {
	v, ok := f.Value.(*flagValue)
	if !ok || len(v.given) < 2 {
		return
	}
	cure, ofListeners := repeatCures[k.Name]
	if !ofListeners {
		if len(slices.Compact(slices.Clone(v.given))) > 1 {
			l.InputWarnings = append(l.InputWarnings,
				fmt.Sprintf("--%s is given %d times, and only the last value applies", f.Name, len(v.given)))
		}
		return
	}
	if cure == "" {
		cure = fmt.Sprintf("to use all, write --%s %s", f.Name, strings.Join(v.given, ","))
	}
	l.InputWarnings = append(l.InputWarnings,
		fmt.Sprintf("--%s is given %d times, and only the last value, %q, applies; %s", f.Name, len(v.given), v.String(), cure))
}
