package plot

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"choir.example/internal/present/advice"
)

// PageStyle is the style sheet of a report with tables and charts. It defines the colours that the
// charts' style sheet ([Style]) uses.
//
//go:embed page.css
var PageStyle string

// Page is the HTML template of a report. The template can call two functions: `style` returns the
// style sheet, and `draw` renders a chart.
type Page struct{ template *template.Template }

// drawing is a chart of any kind. Its SVG method must escape all text.
type drawing interface{ SVG() string }

// MustPage parses a built-in template, and panics if the template is invalid.
func MustPage(text string) Page {
	return Page{template.Must(template.New("page").Funcs(template.FuncMap{
		"style": func() template.CSS { return template.CSS(PageStyle + Style) },
		"draw":  func(d drawing) template.HTML { return template.HTML(d.SVG()) },
	}).Funcs(advice.Funcs()).Parse(text))}
}

// Write executes the template with values and writes the result to w.
func (p Page) Write(w io.Writer, values any) error {
	if err := p.template.Execute(w, values); err != nil {
		return fmt.Errorf("write page: %w", err)
	}
	return nil
}
