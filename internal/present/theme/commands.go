package theme

import (
	"html/template"
	"regexp"
	"strings"
)

// commandInText matches a command, and the punctuation or word with which its sentence continues.
var commandInText = regexp.MustCompile(
	`\b(choir (?:audit|cluster|data|job|join|model|node|privacy|status|token)\b.*?)` +
		`($|[,;:.](?: |$)|\)| \(| (?:after|again|and|as|at|before|explains|first|for|from|if|in|` +
		`lists|on|once|or|says|shows|so|then|there|to|too|when|which|with|without)(?:[ ,;.)]|$))`)

// MarkCommands escapes advice, such as an alert's fix, and draws each choir command in it like the
// "command" component. `selector` is appended to the commands that act on a node.
func MarkCommands(text, selector string) template.HTML {
	out, done, escape := "", 0, template.HTMLEscapeString
	for _, at := range commandInText.FindAllStringSubmatchIndex(text, -1) {
		command := text[at[2]:at[3]]
		if group := strings.Fields(command)[1]; group == "data" || group == "node" {
			command += selector
		}
		out += escape(text[done:at[2]]) + `<code class="command">` + escape(command) + "</code>"
		done = at[3]
	}
	return template.HTML(out + escape(text[done:]))
}
