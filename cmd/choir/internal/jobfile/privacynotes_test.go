package jobfile

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestWarningOfTooMuchNoise(t *testing.T) {
	const (
		hashed = "{name: q, kind: text, length: 64, buckets: 20000, words: 2}"
		number = "{name: x, kind: numeric, max: 9}"
		ids    = number + ", {name: item, kind: id, min: 1, max: 60000}"
		shared = "3, updates: masked, noise: shared, hide_among: 5"
	)
	for _, c := range []struct {
		columns string
		classes int
		epsilon string
		nodes   uint32
		want    string
	}{
		{hashed, 77, "3", 10, "about 50,000 rows or more across all nodes to learn despite the " +
			"noise; give column q a pretrained encoder"},
		{hashed, 77, "3", 10, "import the nodes' files again; (3) submit"},
		{hashed, 77, "3", 2, "warning: with epsilon 3 and 2 nodes"},
		{hashed, 5, "3", 3, "note: with epsilon 3 and 3 nodes"},
		{hashed + ", " + number, 5, "3", 3,
			",000 rows or more across all nodes to learn despite the noise; give column q"},
		{hashed, 2, "50", 2, "note: with epsilon 50"},
		{hashed, 77, shared, 10, "about 20,000 rows"},
		{number, 2, "1", 1000, ""},
		{ids, 2, "1", 50, ""},
		{number, 77, "3", 10, "note: with epsilon 3"},
		{number, 77, "0.5", 1000, "share the noise"},
	} {
		dir, classes := t.TempDir(), make([]string, c.classes)
		for i := range classes {
			classes[i] = fmt.Sprint("c", i)
		}
		write(t, filepath.Join(dir, "s.yaml"), fmt.Sprintf("{name: s, unit: row, label: y, columns: "+
			"[%s, {name: y, kind: category, categories: [%s]}]}", c.columns, strings.Join(classes, ", ")))
		write(t, filepath.Join(dir, "job.yaml"), "name: j\nschema: s.yaml\npublish: none\n"+
			"privacy: {protect: example, epsilon: "+c.epsilon+"}\n")
		s, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		got := s.NoiseNote(t.Context(), federation{nodes: c.nodes})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
