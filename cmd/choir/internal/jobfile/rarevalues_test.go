package jobfile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/job/tablespec"
	choirv1 "choir.example/proto/choir/v1"
)

func TestUpdateKeepsAJobsRecordOfRareValues(t *testing.T) {
	const mark = "# not for other parties, because these columns list rare values: "
	present := &choirv1.JobStatus{TableSettings: []byte(`{"local":["topic"]}`)}
	for text, refused := range map[string]bool{"": false, mark + "[topic]": false,
		mark + "[topic, city]": true} {
		s := &Submission{SubmitJobRequest: &choirv1.SubmitJobRequest{},
			SchemaFile: filepath.Join(t.TempDir(), "schema.yaml")}
		if err := os.WriteFile(s.SchemaFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := s.keepLocalColumns(present)
		settings, _ := tablespec.Parse(s.TableSettings)
		if (err != nil) != refused || !refused && !slices.Equal(settings.Local, []string{"topic"}) {
			t.Errorf("%q: the update records %v: %v", text, settings.Local, err)
		}
	}
}
