package jobfile

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

const masked = "privacy: {updates: masked}"

func TestMasksAloneMakeAJob(t *testing.T) {
	type cohort struct{ hideAmong, colluders, minimum, overSelection int }
	for keys, want := range map[string]cohort{
		masked: {2, 1, 3, 0},
		"privacy: {updates: masked, colluders: 0}":                {2, 0, 2, 0},
		"privacy: {updates: masked, hide_among: 5, colluders: 2}": {5, 2, 7, 0},
		"privacy: {updates: masked, hide_among: 7}\ngoal: 9":      {7, 1, 8, 11},
		masked + "\nminimum_cohort: 5":                            {2, 1, 5, 0},
		masked + "\ngoal: 3":                                      {2, 1, 3, 33},
		masked + "\ngoal: 3\nover_selection_percent: 0":           {2, 1, 3, 0},
		masked + "\ngoal: 4":                                      {2, 1, 3, 0},
		"privacy: {updates: plain}\nrounds: 1":                    {0, 0, 2, 0},
	} {
		s, _, _ := submitted(t, keys+"\n", current)
		m := jobspec.Declare(s.Spec).Masks
		got := cohort{m.HideAmong, m.Colluders, int(s.Spec.MinimumCohort),
			int(s.Spec.OverSelectionPercent)}
		if got != want {
			t.Errorf("%q: %+v, want %+v", keys, got, want)
		}
	}
}

func TestNoColludersIsWrittenAsZero(t *testing.T) {
	b, err := yamlfile.Encode(fedavg.Privacy{Colluders: mechanism.NoColluders})
	if string(b) != "colluders: 0\n" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
}

func TestMaskedTreesGetAMinimumLeaf(t *testing.T) {
	released := &fedavg.Settings{Architecture: model.Architecture{Name: "trees"}}
	for keys, want := range map[string]int{
		trees: 0, trees + "\n" + masked: 20, "start: j\n" + masked: 20,
		"architecture: {name: trees, leaf_rows: 5}\n" + masked: 5,
	} {
		_, s, _ := submitted(t, keys+"\n", federation{release: released})
		if s.Architecture.LeafRows != want {
			t.Errorf("%q: leaf_rows %d, want %d", keys, s.Architecture.LeafRows, want)
		}
	}
}

// wide is a schema with a text column, which makes updates sparse by default, and enough numeric
// columns for large histograms.
const wide = `name: wide
unit: row
label: y
columns:
  - {name: y, kind: boolean}
  - {name: words, kind: text, length: 4, buckets: 20000, words: 1}
`

func readWide(t *testing.T, keys string) (*Submission, error) {
	dir, schema := t.TempDir(), wide
	for _, name := range "abcdefghijkl" {
		schema += "  - {name: " + string(name) + ", kind: numeric, max: 9}\n"
	}
	write(t, filepath.Join(dir, "wide.yaml"), schema)
	write(t, filepath.Join(dir, "job.yaml"), "name: j\nschema: wide.yaml\n"+keys+"\n")
	return Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
}

func TestWhatMasksRefuse(t *testing.T) {
	const deep = masked + "\narchitecture: {name: wide-deep}"
	for keys, want := range map[string]string{
		"privacy: {updates: secret}":                               "expected masked or plain",
		"privacy: {updates: plain, hide_among: 3}":                 "without updates: masked",
		"privacy: {updates: plain, colluders: 0}":                  "without updates: masked",
		"privacy: {updates: masked, hide_among: 1}":                "expected 2 to 64",
		"privacy: {updates: masked, colluders: -1}":                "not a valid number of nodes",
		"privacy: {updates: masked, hide_among: 60, colluders: 5}": "the maximum group size",
		"privacy: {updates: masked, colluders: -2}":                "expected 0 to 62",
		"privacy: {updates: masked, cipher: des}":                  "expected aes or chacha20",
		"privacy: {updates: masked, noise: loud}":                  "expected own or shared",
		"privacy: {updates: masked, colluders: 0}\ngoal: 2":        "at least 3 nodes; raise it",
		masked + "\nminimum_cohort: 2":                             "set it to at least 3, or remove it",
		masked + "\ngoal: 2":                                       "at least 3 nodes; raise it",
		masked + "\ncompression: {sparse: true}":                   "length depends on a node's rows",
		masked + "\nrobust: {rule: median}":                        "each node's individual update",
		deep + "\nstrategy: {name: feddf}":                         "each node's individual update",
		deep + "\nstrategy: {name: fedbuff}":                       "synchronous rounds",
		deep + "\nstrategy: {name: q-fedavg, q: 1}":                "individual report on its rows",
		masked + "\ncanary: 10%":                                   "individual report on its rows",
		masked + "\narchitecture: {name: wide-deep, leaf_rows: 5}": "requires name: trees",
		masked + "\narchitecture: {name: trees, leaf_rows: -1}":    "leaf_rows",
	} {
		if _, err := readWide(t, keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", keys, err, want)
		}
	}
}

func TestNotesAboutMasks(t *testing.T) {
	const dense = "masked updates cannot be sparse"
	for keys, want := range map[string]string{
		"": "", "privacy: {updates: plain}": "",
		masked: dense, masked + "\n" + trees: "", masked + "\n" + boosted + exactHistograms: dense,
		masked + "\narchitecture: {name: trees, depth: 2}": "",
	} {
		s, err := readWide(t, keys)
		if err != nil {
			t.Fatalf("%q: %v", keys, err)
		}
		if note := s.MasksNote(); !strings.Contains(note, want) || want == "" && note != "" {
			t.Errorf("%q: %q, want %q", keys, note, want)
		}
	}
	s, _, _ := submitted(t,
		masked+"\ncompression: {bits: 8}\narchitecture: {name: mlp, hidden: [300, 300]}\n",
		current)
	if note := s.MasksNote(); !strings.Contains(note, "about 137 kB per round instead of 91.2 kB") {
		t.Errorf("at 8 bits: %q", note)
	}
	notes := map[string]string{"fedavg": "about 114 kB", "fedsgd": "does not quantise updates"}
	for strategy, want := range notes {
		s, _, _ = submitted(t, masked+"\ncompression: {codec: adaptive}\nstrategy: {name: "+strategy+
			"}\narchitecture: {name: mlp, hidden: [300, 300]}\n", current)
		if note := s.MasksNote(); !strings.Contains(note, want) {
			t.Errorf("%s with the codec: %q, want %q", strategy, note, want)
		}
	}
}

func TestDefaultsOfSharedNoise(t *testing.T) {
	const keys = "privacy: {protect: example, epsilon: 3, updates: masked, noise: shared}\n"
	for named, want := range map[string]string{"": "fedadagrad", "local: {learning_rate: 2}": "",
		"architecture: {name: logistic}": "fedadagrad", "strategy: {name: fedavgm}": "fedavgm"} {
		s, settings, _ := submitted(t, keys+named+"\n", current)
		if p := settings.Privacy; settings.Strategy.Name != want || s.Spec.Rounds != 100 ||
			p.Steps != 1 || p.SampleRate != .2 {
			t.Errorf("%q: %d rounds of %+v, %+v", named, s.Spec.Rounds, settings.Strategy, p)
		}
	}
}
