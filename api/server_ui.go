package api

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed ui/*.html ui/*.css ui/*.svg ui/*.js
var uiFiles embed.FS

// uiTypes do not depend on the machine's table of media types, as those of package mime do.
var uiTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
	".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// uiPolicy lets the page load its own files and call its own node. With trusted types and no policy
// for them, the browser refuses to turn any string into markup.
const uiPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// serveUI serves a request for a file of the web UI, and reports whether it was one. The files need no login, since they reveal nothing
// about the cluster.
func serveUI(w http.ResponseWriter, r *http.Request) bool {
	switch at := r.URL.Path; {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return false
	case at == "/":
		w.Header().Add("Vary", "Accept")
		return strings.Contains(r.Header.Get("Accept"), "text/html") && redirectTo(w, "ui")
	case at == "/ui/" || at == "/ui/index.html":
		return redirectTo(w, "../ui")
	case at == "/ui":
		return sendUIFile(w, r, "ui/index.html")
	default:
		return strings.HasPrefix(at, "/ui/") && sendUIFile(w, r, at[1:])
	}
}

// redirectTo sends a relative address, like all of the web UI's, because a proxy may serve it below a prefix.
func redirectTo(w http.ResponseWriter, address string) bool {
	w.Header().Set("Location", address)
	w.WriteHeader(http.StatusFound)
	return true
}

// sendUIFile responds with an embedded file of the web UI, and its security headers. It returns false, and sends nothing, if there
// is no such file.
func sendUIFile(w http.ResponseWriter, r *http.Request, name string) bool {
	body, err := uiFiles.ReadFile(name)
	if err != nil {
		return false
	}
	h := w.Header()
	h.Set("Content-Type", uiTypes[path.Ext(name)])
	h.Set("Content-Security-Policy", uiPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache") // an upgrade shows at the next load
	h.Set("ETag", fmt.Sprintf(`"%.16x"`, sha256.Sum256(body)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
	return true
}
