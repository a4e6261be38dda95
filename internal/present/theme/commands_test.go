package theme

import (
	"html/template"
	"strings"
	"testing"
)

func TestCommandsAreMarkedInAdvice(t *testing.T) {
	plain := strings.NewReplacer("[", "", "]", "")
	marked := strings.NewReplacer("[", `<code class="command">`, "]", "</code>")
	for _, text := range []string{
		"run [choir job regroup --all], which first explains what it would reveal",
		"run [choir job show on-time] to see the cause; or run [choir job stop a.b].",
		"run [choir model promote m] (add --force); or run [choir model rollback m --to 3]",
		"run [choir data schema --accept] there. Import some ([choir data import FILE]).",
		"run [choir node status] on the node, and [choir job show j] says when",
		"start n1 (if running, see [choir node status] there)",
		"upgrade choir to get an explanation",
		"<b> [choir job show <i>] and <u>",
	} {
		want := marked.Replace(template.HTMLEscapeString(text))
		if got := MarkCommands(plain.Replace(text), ""); string(got) != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
