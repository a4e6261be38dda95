//go:build unix

package trainer

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// reading is a trainer script that evaluates its job's name as a Python condition on each batch,
// and fails if it is false.
const reading = `
import choir
def check(x, y=None):
    assert eval(job), (x, y)
    return [0]
choir.predictor(lambda model, x: check(x))
@choir.trainer
def train(model, rows, task):
    global job
    job = task.job
    for x, y in rows:
        check(x, y)
choir.serve({"w": [1]})
`

// readTexts runs the script reading to train on one row of the given columns and then predict that
// row.
func readTexts(
	t *testing.T, command []string, start, want string, columns []schemas.Column, values ...any,
) error {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y",
		Columns: append(columns, schemas.Column{Name: "y", Kind: schemas.Boolean})}
	s.Complete()
	view, err := s.WithInputs(textvalue.Inputs)
	if err != nil {
		t.Fatal(err)
	}
	row := make(schemas.Row, s.Values())
	for i, value := range append(values, 1.) {
		from, to := s.Place(s.Columns[i].Name)
		if text, ok := value.(string); ok {
			textvalue.PutText(row[from:to], text)
		} else {
			row[from] = value.(float64)
		}
	}
	stats, err := schemas.NewStatistics(view, schemas.Collect(view, []schemas.Row{row}))
	m, unread := model.Architecture{Model: start}.ReadExternal(model.Head{}, view.Input(), 1, view)
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	p := New(Config{Command: command, Files: t.TempDir()})
	defer p.Close()
	session, err := p.Open(m, Caller{Job: want})
	if err != nil {
		t.Fatal(err)
	}
	session.SetSchema(view)
	session.X, session.Y = stats.Matrix([]schemas.Row{row})
	_, _, err = session.Train(t.Context(), fedavg.LocalConfig{Epochs: 1}, func(int, []float32) {})
	if err != nil {
		return err
	}
	return session.Predict(t.Context(), session.X, make([]float32, 1))
}

func keptText(name string) schemas.Column {
	return schemas.Column{Name: name, Kind: schemas.Text, Keep: true}
}

func TestTrainerGetsTexts(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	dir := t.TempDir()
	command, start := python.Trainer(t, dir, "json", reading)
	alone := []schemas.Column{keptText("q")}
	mixed := []schemas.Column{{Name: "c", Kind: schemas.Category, Categories: []string{"a", "b"}},
		keptText("q"), keptText("r"), {Name: "n", Kind: schemas.Numeric, Max: 9}, keptText("s")}
	if err := errors.Join(
		readTexts(t, command, start, `x == ["Où\0 est 📦?"] and y in (None, [1])`, alone, "Où\x00 est 📦?"),
		readTexts(t, command, start, `x == (["包" * 1024], [""], ["a"], [[0, 1, 0]]) and y != [0]`,
			mixed, 1., strings.Repeat("包", 2000), "", math.NaN(), "a"),
	); err != nil {
		t.Error(err)
	}

	silent := strings.Replace(python.Example(t, "choir.py"), `, "texts": True`, "", 1)
	if err := os.WriteFile(filepath.Join(dir, "choir.py"), []byte(silent), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := readTexts(t, command, start, "True", alone, "late"); !errors.Is(err, errNoTexts) {
		t.Errorf("a trainer that knows no texts: %v", err)
	}
}

func TestTrainerOfPyTorchGetsTexts(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "torch",
		"import torch"+strings.Replace(reading, `{"w": [1]}`, "torch.nn.Linear(1, 1)", 1))
	want := `x[0] == ["late"] and x[1].equal(torch.ones(1, 1)) and (y is None or y.item() == 1)`
	columns := []schemas.Column{{Name: "b", Kind: schemas.Boolean}, keptText("q")}
	if err := readTexts(t, command, start, want, columns, 1., "late"); err != nil {
		t.Error(err)
	}
}
