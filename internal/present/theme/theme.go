// Package theme holds the style sheet and the template components of the console and of a node's
// status report. The comments in style.css and components.html explain how to use them.
//
//	page := template.Must(theme.New("page").Parse(
//		`<style>{{style}}</style><main>{{template "badge" "running"}}</main>`))
package theme

import (
	_ "embed"
	"html/template"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/plot"
)

//go:embed style.css
var style string

//go:embed components.html
var components string

// Fact is one tile of the "facts" component. Note and Link are optional.
type Fact struct{ Name, Value, Note, Link string }

// Style returns the style sheet, including the rules for charts.
func Style() string { return style + plot.Style }

// New returns an empty template that can use the components. A standalone page can inline the style
// sheet with the function `style`. The function `choir` draws a command; see [advice.Funcs].
func New(name string) *template.Template {
	return template.Must(template.New(name).Funcs(template.FuncMap{
		"style": func() template.CSS { return template.CSS(Style()) },
	}).Funcs(advice.Funcs()).Parse(components))
}
