package reference

import (
	"path"
	"reflect"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
)

// Page is a path that answers GET.
type Page struct {
	Path, Summary, MediaType string
	NotReady                 bool // may answer 503, with why not in its own media type
	Refuses                  bool // is refused with error objects, as operations are
	Parameters               []string
	Item                     reflect.Type      // of what it streams as events, in JSON
	Also                     map[string]string // other methods that it takes, with their summaries
}

// methods describes all that the path takes.
func (p *Page) methods(components *wire.Components) object {
	all := object{"get": p.describe(components)}
	for method, summary := range p.Also {
		name := strings.ToLower(method)
		described := p.describe(components)
		described["operationId"], described["summary"] = name+"-"+path.Base(p.Path), summary
		all[name] = described
	}
	return all
}

func (p *Page) describe(components *wire.Components) object {
	body := object{}
	description := "Success."
	if p.Item != nil {
		body["schema"] = components.Answer(p.Item)
		description = "A stream of events; the schema is that of the data of each."
	}
	answer := object{"description": description, "content": object{p.MediaType: body}}
	responses := object{"200": answer}
	if p.NotReady {
		responses["503"] = object{"description": "Unavailable; the body gives the reason.", "content": object{p.MediaType: object{}}}
	}
	if p.Refuses {
		addRefusals(responses)
	}
	described := object{"operationId": path.Base(p.Path), "summary": p.Summary, "tags": []string{"page"}, "responses": responses}
	if len(p.Parameters) > 0 {
		described["parameters"] = parameterRefs(p.Parameters)
	}
	return described
}
