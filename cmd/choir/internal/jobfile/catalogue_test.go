package jobfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A job's schema may list the maximum number of ids, provided that the job still fits in one
// message with space for its data sets.
func TestLargestCatalogue(t *testing.T) {
	tier.Long.Require(t)
	for width, want := range map[int]string{44: "<nil>", 46: "list fewer or shorter ids"} {
		schema := []byte("name: s\nunit: sale\nlabel: back\ncolumns:\n" +
			"- {name: back, kind: boolean}\n- {name: sum, kind: numeric, max: 9}\n" +
			"- name: card\n  kind: id\n  owner: true\n  categories:\n")
		for i := range 1 << 16 {
			schema = fmt.Appendf(schema, "  - i%0*d\n", width-1, i)
		}
		dir := t.TempDir()
		path := filepath.Join(dir, "job.yaml")
		if err := errors.Join(os.WriteFile(filepath.Join(dir, "s.yaml"), schema, 0o600),
			os.WriteFile(path, []byte("name: j\nschema: s.yaml\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		job, err := Read(path, Overrides{}, io.Discard)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("ids of %d bytes: %v, want %s", width, err, want)
		}
		if err == nil && len(job.Spec.Schema)+maxSetBytes(job.Spec.Schema) >= 4<<20 {
			t.Error("schema and sets exceed a message")
		}
	}
}
