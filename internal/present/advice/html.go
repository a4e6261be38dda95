package advice

import (
	"bytes"
	"html/template"
	"strings"
)

// HTML escapes the text, and marks its commands and their placeholders. Each command has an empty
// slot for [Context.Fill], because a coordinator that renders a page does not know the paths on the
// reader's machine.
func (t Text) HTML() template.HTML {
	var b strings.Builder
	for _, part := range t {
		b.WriteString(template.HTMLEscapeString(part.Prose))
		if part.Command != nil {
			args, redirection := part.Command.cutRedirection()
			b.WriteString(`<code class="command">choir` + args.html() + slot(part.Command.runner()) +
				redirection.html() + "</code>")
		}
	}
	return template.HTML(b.String())
}

// Fill adds the context's flags to the commands of a page.
func (c Context) Fill(page []byte) []byte {
	for _, r := range []runner{operator, officer, anyRole, owner, newcomer} {
		page = bytes.ReplaceAll(page, []byte(slot(r)), []byte(c.flags(r).html()))
	}
	return page
}

// Funcs returns the template function `choir`, which is [Choir] for pages:
//
//	{{choir "job approve JOB" .Job}}
func Funcs() template.FuncMap {
	return template.FuncMap{"choir": func(p string, values ...any) template.HTML {
		return Choir(pattern(p), values...).HTML()
	}}
}

func slot(r runner) string { return `<span data-runner="` + string(r) + `"></span>` }

func (c Command) html() (out string) {
	for _, w := range c {
		text := template.HTMLEscapeString(w.Text)
		if w.Placeholder {
			text = "<var>" + text + "</var>"
		}
		out += " " + text
	}
	return out
}
