package trainer

import (
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// round runs a statement in the faulty trainer, and closes the session.
func round(t *testing.T, p *Program, m *model.Model, statement string) (*modelFile, []float32) {
	t.Helper()
	s, params, err := trained(t.Context(), p, m, statement, fedavg.LocalConfig{Epochs: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	return s.file, params
}

func modelsOnDisk(p *Program) (count int) {
	_ = filepath.WalkDir(p.cfg.Files, func(path string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(path, ".safetensors") {
			count++
		}
		return nil
	})
	return count
}

func TestRoundsReuseOneFileInMemory(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	for _, cfg := range []Config{{Command: command}, listening(t, command)} {
		p, m := opened(t, cfg, model.Architecture{Model: start})
		first, _ := round(t, p, m, "model['w'][0] += 10")
		m.Params = []float32{5, 6}
		second, got := round(t, p, m, "model['w'][1] += 10")
		if first != second || !first.inMemory || !slices.Equal(got, []float32{5, 16}) {
			t.Errorf("files %+v and %+v gave %v", first, second, got)
		}
		left, err := io.ReadAll(io.NewSectionReader(second, 0, second.size))
		if err != nil || !slices.Equal(left, make([]byte, second.size)) {
			t.Errorf("the spare file holds %q: %v", left, err)
		}
	}
}

func TestAViewThatTheTrainerKeepsStaysIntact(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	round(t, p, m, "sys.previous = model['w']")
	m.Params = []float32{5, 6}
	_, got := round(t, p, m, "model['w'][0] = sys.previous[1]")
	if !slices.Equal(got, []float32{2, 6}) {
		t.Errorf("got %v, want the first round's 2 and the second round's 6", got)
	}
}

func TestOpenSessionsHaveSeparateFiles(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	local := fedavg.LocalConfig{Epochs: 1}
	s, _, err := trained(t.Context(), p, m, "model['w'][0] += 10", local)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	round(t, p, m, "model['w'][0] = 100")
	var got []float32
	_, _, err = s.Train(t.Context(), local, func(_ int, part []float32) { got = part })
	if err != nil || !slices.Equal(got, []float32{21, 2}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestModelsGoThroughTheDiskIfNecessary(t *testing.T) {
	tier.Programs.Require(t)
	for name, patch := range map[string]string{
		"an older trainer": "hello = choir._hello\n" +
			"choir._hello = lambda request: {**hello(request), 'maps': False}",
		"a proxy that drops descriptors": "choir._Receiver.readinto = " +
			"lambda self, buffer: self._connection.recv_into(buffer)",
		"little memory": "",
	} {
		script := strings.Replace(faulty, "@choir.trainer", patch+"\n@choir.trainer", 1)
		command, start := python.Trainer(t, t.TempDir(), "json", script)
		p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
		if patch == "" {
			p.available = func() int64 { return 100 }
		}
		for range 2 {
			f, got := round(t, p, m, "model['w'][0] += 10")
			if f.inMemory || !slices.Equal(got, []float32{11, 2}) || modelsOnDisk(p) > 0 {
				t.Errorf("%s: file %+v gave %v, and %d are left", name, f, got, modelsOnDisk(p))
			}
		}
	}
}
