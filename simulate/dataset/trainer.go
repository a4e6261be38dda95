package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers/arrays"
)

// TrainerName is the name of the data set that an external trainer reads itself. Its examples have
// no features, so the simulator only partitions them.
const TrainerName = "trainer"

// TrainerData describes the examples of the data set "trainer". An example's index in Train or Test
// is its position in the trainer's own arrays.
type TrainerData struct {
	// Counted is false if the number of examples is unknown. Train then has one for each node.
	Counted bool
	// HasTest is true if the trainer has separate test arrays. Otherwise Test is empty, and each
	// node holds out some of its examples.
	HasTest bool
	// NoLabels and NoClients say why the examples lack classes or owners. They are nil otherwise.
	NoLabels, NoClients error

	Label   string   // name of the array of classes
	Classes []string // class names, by class number
}

// ErrTestArray is wrapped by NoLabels or NoClients if only the test examples lack their values.
var ErrTestArray = errors.New("save that array with one value for each test example, or remove " +
	"all _test arrays so that each node holds out its own")

// ForTrainer returns the settings with the default name for an experiment that has a trainer. That
// name is "trainer" if the settings give only a number of examples, or a file that only the trainer
// can read.
func (s DataSettings) ForTrainer() DataSettings {
	switch {
	case s.Name != "" || s.Schema != "":
	case s.Examples != 0:
		s.Name = TrainerName
	case arrays.IsNPZ(s.Path):
		h, err := arrays.OpenHeaders(s.Path)
		if err != nil {
			break // the loader reports it
		}
		defer h.Close()
		if !h.HasOneLabelEach(s.Label) {
			s.Name = TrainerName
		}
	}
	return s
}

// Uncounted returns the data set "trainer" for an unknown number of examples.
func Uncounted(nodes int) *Dataset {
	d := withoutFeatures(nodes, 0)
	d.Trainer.Counted = false
	return d
}

// withoutFeatures returns examples that have neither classes nor owners.
func withoutFeatures(train, test int) *Dataset {
	set := func(n int) datasets.Set {
		// A model's description needs an input and outputs, although the trainer ignores them.
		return datasets.Set{X: make([]float32, n), Y: make([]float32, n), Input: []int{1},
			Targets: 1, Classes: 2}
	}
	noFile := errors.New("data.path is not set")
	return &Dataset{Train: set(train), Test: set(test),
		Trainer: &TrainerData{Counted: true, HasTest: test > 0,
			NoLabels: noFile, NoClients: noFile}}
}

// loadTrainerData counts the examples, and reads their classes and owners if the file has them.
func loadTrainerData(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	if s.Path == "" && (s.Label != "" || s.By != "") {
		return nil, errors.New("label and by name arrays of a .npz file; set data.path")
	}
	if s.Path == "" {
		err := setting.CheckRange("examples", float64(s.Examples), 2, arrays.MaxExamples)
		if err != nil {
			return nil, err
		}
		return withoutFeatures(s.Examples, 0), nil
	}
	if info, err := os.Stat(s.Path); err == nil && info.IsDir() {
		return nil, setting.Errorf("path", ": %s is a directory; %s", s.Path, arrays.MergeHint)
	}
	if !arrays.IsNPZ(s.Path) {
		return nil, setting.Errorf("path", ": %s is not a .npz file; save the examples' classes "+
			"or clients in one, or set only data.examples", s.Path)
	}
	h, err := arrays.OpenHeaders(s.Path)
	if err != nil {
		return nil, setting.In("path", err)
	}
	defer h.Close()
	train, test, err := countExamples(h, s)
	if err != nil {
		return nil, err
	}
	if s.Label != "" && !h.Has(s.Label) {
		return nil, setting.Errorf("label", " is %.40q; expected one of %.40q", s.Label, h.Names())
	}
	if s.By != "" && !h.Has(s.By) {
		return nil, setting.Errorf("by", " is %.40q; expected one of %.40q", s.By, h.Names())
	}
	d := withoutFeatures(train, test)
	d.Trainer.NoLabels = d.readClasses(h, cmp.Or(s.Label, "y"))
	d.Trainer.NoClients = d.readClients(h, cmp.Or(s.By, "client"))
	return d, nil
}

// countExamples returns the numbers of training and test examples in a file.
func countExamples(h *arrays.Headers, s DataSettings) (train, test int, err error) {
	lengths := h.Lengths(false)
	switch {
	case s.Examples != 0 && !slices.Contains(lengths, s.Examples):
		return 0, 0, setting.Errorf("examples", " is %d, but the arrays in %s have the lengths %v",
			s.Examples, s.Path, lengths)
	case s.Examples != 0:
		train = s.Examples
	case len(lengths) == 1:
		train = lengths[0]
	default:
		return 0, 0, setting.Errorf("path", ": the training arrays in %s have the lengths %v; "+
			"name the inputs x, or set data.examples", s.Path, lengths)
	}
	switch lengths := h.Lengths(true); {
	case len(lengths) > 1 || slices.Contains(lengths, 0):
		return 0, 0, setting.Errorf("path", ": the test arrays in %s have the lengths %v; "+
			"expected one length above 0", s.Path, lengths)
	case len(lengths) == 1:
		test = lengths[0]
	}
	if train < 1 || max(train, test) > arrays.MaxExamples {
		return 0, 0, setting.Errorf("path", ": %s has %d training and %d test examples; expected "+
			"1 to %d", s.Path, train, test, arrays.MaxExamples)
	}
	return train, test, nil
}

// readColumn returns an array's values for the training examples, followed by those for the test
// examples. It reports whether they are stored as floats.
func (d *Dataset) readColumn(h *arrays.Headers, name string) (_ []string, floats bool, _ error) {
	values, stored, err := h.Column(name, d.Train.Len())
	if err != nil || !d.Trainer.HasTest {
		return values, stored == arrays.Floats, err
	}
	test, _, err := h.Column(name+arrays.TestSuffix, d.Test.Len())
	if err != nil {
		return nil, false, fmt.Errorf("%w; %w", err, ErrTestArray)
	}
	return append(values, test...), stored == arrays.Floats, nil
}

// readClasses sets the examples' classes, or returns why the array has none.
func (d *Dataset) readClasses(h *arrays.Headers, name string) error {
	values, floats, err := d.readColumn(h, name)
	if err != nil {
		return err
	}
	classes, names := enumerate(values, arrays.CompareNames)
	if floats && (len(names) > usualClasses || slices.ContainsFunc(names, isFraction)) {
		return fmt.Errorf("array %s has amounts, not classes", name)
	}
	if len(names) < 2 || len(names) > maxClasses {
		return fmt.Errorf("the number of classes in array %s is %d; expected 2 to %d", name,
			len(names), maxClasses)
	}
	for _, set := range []*datasets.Set{&d.Train, &d.Test} {
		set.Classes = len(names)
		for i := range set.Y {
			set.Y[i] = float32(classes[i])
		}
		classes = classes[set.Len():]
	}
	d.Trainer.Label = name
	d.Trainer.Classes = names
	return nil
}

func isFraction(text string) bool {
	v, err := strconv.ParseFloat(text, 64)
	return err != nil || v != math.Trunc(v)
}

// readClients sets the examples' owners, or returns why the array has none.
func (d *Dataset) readClients(h *arrays.Headers, name string) error {
	values, _, err := d.readColumn(h, name)
	if err != nil {
		return err
	}
	owners, names := enumerate(values, arrays.CompareNames)
	n := d.Train.Len()
	d.Natural = name
	d.names = names
	d.Columns = map[string][]int32{name: owners[:n:n]}
	if d.Trainer.HasTest {
		d.TestOwners = owners[n:]
	}
	return nil
}
