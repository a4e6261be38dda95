package consolepages

import (
	"net/http"
	"slices"
	"strings"
)

// filterForm is the form above a list. It is sent with GET, so a filtered list has its own URL.
type filterForm struct {
	Fields []filterField
	Active bool // true if any field is set
	// StopLink is set if the page refreshes itself, and leads to the same page without refreshes.
	// The form is then read-only, because a refresh would discard what is being typed.
	StopLink string
}

// filterField is a menu, or a text field if it has no options.
type filterField struct {
	Name, Label, Value string
	Options            []string
}

// add adds a field to the form, and returns its value in the request.
func (f *filterForm) add(r *http.Request, name, label string, options ...string) string {
	q := r.URL.Query()
	value := strings.TrimSpace(q.Get(name))
	if len(options) > 0 && value != "" && !slices.Contains(options, value) {
		options = append(options, value)
	}
	f.Fields = append(f.Fields, filterField{name, label, value, options})
	f.Active = f.Active || value != ""
	if q.Has("follow") {
		q.Del("follow")
		f.StopLink = "?" + q.Encode()
	}
	return value
}
