package internal_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/commands/modelcmd"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/testutil/tier"
)

// compressReport is the part of the JSON of choir model compress that the tests read.
type compressReport struct {
	Rows     int
	Variants []struct {
		Name, File string
		Metrics    map[string]float64
		Passes     *bool
	}
}

func runCompress(t *testing.T, c modelcmd.Command) (r compressReport, stderr string, err error) {
	t.Helper()
	var out, errs strings.Builder
	c.Compress.Output = "json"
	err = c.Compress.Run(t.Context(), &cli.Terminal{Out: &out, Err: &errs})
	if err == nil {
		err = json.Unmarshal([]byte(out.String()), &r)
	}
	return r, errs.String(), err
}

func linesFile(t *testing.T, name string, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// stripedImages returns images of 6 × 6 pixels with a bright row or column, and a teacher's
// outputs.
func stripedImages(n int, seed uint64) (rows, outputs []string) {
	rng, header := rand.New(rand.NewPCG(seed, 1)), "y"
	for k := range 36 {
		header += fmt.Sprint(",p", k)
	}
	rows = []string{header}
	for i := range n {
		row, at := []string{"across", "down"}[i%2], rng.IntN(6)
		for k := range 36 {
			pixel := rng.IntN(50)
			if []int{k / 6, k % 6}[i%2] == at {
				pixel += 200
			}
			row += fmt.Sprint(",", pixel)
		}
		rows, outputs = append(rows, row), append(outputs, []string{"0.99,0.01", "0.01,0.99"}[i%2])
	}
	return rows, outputs
}

func TestCompressImages(t *testing.T) {
	tier.Long.Require(t)
	csv := func(lines []string) string { return linesFile(t, "file.csv", lines...) }
	rows, outputs := stripedImages(300, 1)
	var command modelcmd.Command
	c := &command.Compress
	c.Schema = linesFile(t, "s.yaml", "{name: s, unit: image, label: y, image: [6, 6], "+
		"columns: [{name: y, kind: category, categories: [across, down]}]}")
	c.Out, c.Public, c.TeacherOutputs = t.TempDir(), csv(rows), csv(outputs)
	first, _, err := runCompress(t, command)
	if err != nil {
		t.Fatal(err)
	}
	others, _ := stripedImages(400, 2)
	command = modelcmd.Command{}
	c.File, c.Validation, c.Prune = first.Variants[1].File, csv(others), 30
	for _, want := range []struct {
		public, student, note string
		rows, variants        int
	}{{"", "", "trains on 200 validation rows", 200, 5},
		{c.Validation, "", "trains on 200 validation rows", 200, 5},
		{csv(others), "8", "trains on 200 validation rows", 200, 5},
		{csv(rows), "", "", 400, 5}, {"", "none", "", 400, 3}} {
		c.Public, c.Student, c.Out = want.public, want.student, t.TempDir()
		r, stderr, err := runCompress(t, command)
		if err != nil || r.Rows != want.rows || len(r.Variants) != want.variants ||
			!strings.Contains(stderr, want.note) {
			t.Fatalf("%+v: %+v, %q, %v", want, r, stderr, err)
		}
		for _, v := range r.Variants {
			m, err := modelfile.Read(v.File, io.Discard)
			if err != nil || m.Variant != v.Name || want.student == "" && !*v.Passes {
				t.Errorf("%+v: %+v, %v", want, v, err)
			}
		}
	}
	_, _, err = runCompress(t, command)
	if err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("the files are there already: %v", err)
	}
}

// distilEvents returns a command that distils a teacher whose outputs equal the labels of shuffled
// events. Building the histories sorts the rows by time. The hour column is also derived, like the
// history.
func distilEvents(t *testing.T) (command modelcmd.Command, rows []string) {
	rows = []string{"who,at,item,y"}
	var outputs []string
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(600) {
		who, k := i/15, i%15
		item, output := (who+3*k)%40+1, "0"
		if item%10 == 1 {
			output = "1"
		}
		rows = append(rows, fmt.Sprintf("c%d,%d,%d,%t", who, 1700000000+k, item, output == "1"))
		outputs = append(outputs, output)
	}
	c := &command.Compress
	c.Schema = linesFile(t, "s.yaml", "{name: s, unit: row, label: y, columns: [",
		"{name: who, kind: id, hashed: true, owner: true, required: true},",
		"{name: at, kind: time, required: true},",
		"{name: history, kind: sequence, length: 2, max: 40, of: item, by: who},",
		"{name: item, kind: id, min: 1, max: 40, required: true}, {name: y, kind: boolean},",
		"{name: hour, kind: category, part: hour, of: at}]}")
	c.Public, c.TeacherOutputs = linesFile(t, "r.csv", rows...), linesFile(t, "o.csv", outputs...)
	c.StudentEpochs = 1
	return command, rows
}

func TestTeacherOutputsFollowTheFileForAnyLabel(t *testing.T) {
	command, _ := distilEvents(t)
	r, _, err := runCompress(t, command)
	if err != nil || r.Variants[0].Metrics["auc"] != 1 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestCompressNamesTheRowsOfItsMetrics(t *testing.T) {
	command, rows := distilEvents(t)
	for _, validation := range []string{"", linesFile(t, "v.csv", rows[:71]...)} {
		var out strings.Builder
		command.Compress.Validation = validation
		err := command.Compress.Run(t.Context(), &cli.Terminal{Out: &out, Err: io.Discard})
		named := strings.Contains(out.String(), "a different set of 70 validation rows")
		if err != nil || named != (validation != "") {
			t.Errorf("validation rows %q: %v\n%s", validation, err, &out)
		}
	}
}
