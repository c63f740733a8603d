package safetext

import (
	"regexp"
	"strings"
)

// hidden stands for a credential, as in net/url.
const hidden = "xxxxx"

// URLs are matched as text, since one with a secret key in it often does not parse: such a key may have slashes.
var (
	userInfo = regexp.MustCompile(`(?i)(://|%3A%2F%2F)([^\s/":]*:[^\s"]*|[^\s/"]+)(@|%40)`)
	secret   = regexp.MustCompile(`(?i)([?&;][\w.-]*(?:key|secret|password|token|credential|sig)[\w.-]*=)[^\s&"]+`)
)

// WithoutCredentials hides the user information of the URLs in a text, and their parameters that are named like secrets.
// Where it cannot tell, it hides too much.
func WithoutCredentials(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return secret.ReplaceAllString(userInfo.ReplaceAllString(text, "${1}"+hidden+"${3}"), "${1}"+hidden)
}
