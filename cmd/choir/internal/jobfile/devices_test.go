package jobfile

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestAdviceForDevices(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "s.yaml"), `{name: s, unit: row, label: item, baskets: true, columns: [
  {name: who, kind: id, hashed: true, owner: true, required: true},
  {name: void, cancelled: true},
  {name: at, kind: time, required: true},
  {name: history, kind: sequence, length: 5, max: 3, of: item, by: who},
  {name: item, kind: id, required: true, categories: [tea, cup, pot]}]}`)
	for privacy, want := range map[string]string{
		"{epsilon: 8}":                         "set protect: node",
		"{updates: masked}":                    "select a sequence model",
		"{updates: masked}\nrecommend: neural": "<nil>",
	} {
		path := filepath.Join(dir, "job.yaml")
		write(t, path, "name: j\nschema: s.yaml\npopulation: devices\nprivacy: "+privacy)
		s, err := Read(path, Overrides{}, io.Discard)
		if err == nil {
			err = s.checkSequenceModel()
		}
		if got := fmt.Sprint(err); !strings.Contains(got, want) {
			t.Errorf("%s: %s", privacy, got)
		}
	}
}
