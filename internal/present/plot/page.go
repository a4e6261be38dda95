package plot

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
)

// PageStyle is the style sheet of a report with tables and charts. It sets the colours for Style.
//
//go:embed page.css
var PageStyle string

// Page is the HTML template of a report. In it, style gives the style sheet, and draw a chart.
type Page struct{ template *template.Template }

// drawing is a chart of any kind. Its SVG escapes texts.
type drawing interface{ SVG() string }

// MustPage parses a template that is part of the program.
func MustPage(text string) Page {
	return Page{template.Must(template.New("page").Funcs(template.FuncMap{
		"style": func() template.CSS { return template.CSS(PageStyle + Style) },
		"draw":  func(d drawing) template.HTML { return template.HTML(d.SVG()) },
	}).Parse(text))}
}

// Write writes the page with its values.
func (p Page) Write(w io.Writer, values any) error {
	if err := p.template.Execute(w, values); err != nil {
		return fmt.Errorf("write page: %w", err)
	}
	return nil
}
