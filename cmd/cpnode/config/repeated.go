package config

import (
	"fmt"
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

// warnIfRepeated says that only the last value of a listener's flag counts.
func (l *Loaded) warnIfRepeated(k Key, f *pflag.Flag) {
	cure, ofListeners := repeatCures[k.Name]
	v, ok := f.Value.(*flagValue)
	if !ofListeners || !ok || len(v.given) < 2 {
		return
	}
	if cure == "" {
		cure = fmt.Sprintf("to use all, write --%s %s", f.Name, strings.Join(v.given, ","))
	}
	l.InputWarnings = append(l.InputWarnings,
		fmt.Sprintf("--%s is given %d times, and only the last value, %q, applies; %s", f.Name, len(v.given), v.String(), cure))
}
