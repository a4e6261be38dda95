package jobfile

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestJobsOnAnEventLog(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "s.yaml"), `{name: s, unit: event, label: item, baskets: true, columns: [
  {name: visit, session: true},
  {name: who, owner: true},
  {name: at, kind: time, required: true},
  {name: history, kind: sequence, length: 5, max: 3, of: item, by: visit},
  {name: item, kind: id, required: true, categories: [tea, cup, pot]}]}`)
	const unsupported = "does not support an event log"
	for lines, want := range map[string]string{
		"":                           "<nil>",
		"recommend: baskets":         "<nil>",
		"privacy: {updates: masked}": "<nil>",
		"recommend: neural":          "the schema is an event log",
		"privacy: {protect: example, epsilon: 8}":        unsupported,
		"privacy: {protect: node, epsilon: 8}":           unsupported,
		"population: devices\nprivacy: {updates: plain}": unsupported,
	} {
		path := filepath.Join(dir, "job.yaml")
		write(t, path, "name: j\nschema: s.yaml\n"+lines)
		if _, err := Read(path, Overrides{}, io.Discard); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v; want %s", lines, err, want)
		}
	}
}
