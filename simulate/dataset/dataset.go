// Package dataset loads the data for experiments in package simulate: built-in and published data
// sets, the user's own rows, and synthetic data. [DataSettings] selects a data set, and a [Loader]
// reads and caches it as a [Dataset].
package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers/arrays"
	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/simulate/partition"
)

// DataSettings select a data set and its options. A zero field selects the default. Setting an
// option that the data set does not support is an error.
type DataSettings struct {
	// Name of the data set, one of DataSets. The default is "rows" (your own file) if a schema is
	// given, "arrays" (.npz or Parquet images) if only a path is given, and "shoppers" otherwise.
	// With a trainer, it is "trainer" (data that the trainer reads itself) unless choir can read
	// the examples.
	Name string `json:"name,omitempty" yaml:"name"`
	// Path of the data file, or of a directory with a published data set or one file per client.
	Path string `json:"path,omitempty" yaml:"path"`
	// For "rows" and "arrays": the file of test rows. By default, a fifth of the rows in the data
	// file are used for testing.
	Test string `json:"test,omitempty" yaml:"test"`
	// For the "rows" data set: the schema file, which describes the columns.
	Schema string `json:"schema,omitempty" yaml:"schema"`
	// For "rows", "arrays" and "trainer": the column that identifies each row's owner. A "natural"
	// partition groups the rows by this column. The column does not have to be used in the schema.
	By string `json:"by,omitempty" yaml:"by"`
	// For the "rows" data set: format options that cannot be detected from the file.
	Read data.Options `json:"read,omitzero" yaml:"read"`
	// For the "arrays" data set: the column or array to predict. The default is y in a .npz file. In
	// Parquet, it is the column named label, or the only candidate. For "trainer": the array of
	// classes that partitions use.
	Label string `json:"label,omitempty" yaml:"label"`
	// For the "arrays" data set: classification or regression. It is required if the labels could be
	// either, such as the integers 3 and 8.
	Task string `json:"task,omitempty" yaml:"task"`
	// For the "arrays" data set: resize Parquet images to this height and width.
	Size int `json:"size,omitempty" yaml:"size" usual:"the stored size"`
	// Series makes the "arrays" data set read time series. An experiment derives it from its
	// architecture.
	Series bool `json:"-" yaml:"-"`

	// Length of an example. The default is 80 characters (tinyshakespeare), 192 n-grams (banking77)
	// or 20 products (online-retail, purchases).
	Length int `json:"length,omitempty" yaml:"length" usual:"which depends on the data set"`
	// For banking77: the number of hash buckets for n-grams (default 65,536), and the maximum
	// length of word n-grams (default 2) and character n-grams (default 4). They have the same
	// meaning as in a schema's text column.
	Buckets    int `json:"buckets,omitempty" yaml:"buckets" usual:"65536"`
	Words      int `json:"words,omitempty" yaml:"words" usual:"2"`
	Characters int `json:"characters,omitempty" yaml:"characters" usual:"4"`
	// For online-retail: the form of the sequences. With "steps" (the default), they hold customer
	// and product ids. With "items", they hold only product ids.
	Form string `json:"form,omitempty" yaml:"form"`
	// For the "purchases" data set: what to predict. "item" (the default) is the next line of an
	// invoice, and "visit" is the first line of the next invoice.
	Next string `json:"next,omitempty" yaml:"next"`
	// For the data sets "purchases", "questions", "loans" and "trips": evaluate on the validation
	// split, to tune settings without seeing the test split.
	Validate bool `json:"validate,omitempty" yaml:"validate"`

	// For fedprox-synthetic: how much the devices' models differ. If path is set, the data is read
	// from that file, and the settings alpha, beta and iid do not change it.
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha"`
	// For fedprox-synthetic: how much the devices' examples differ.
	Beta float64 `json:"beta,omitempty" yaml:"beta"`
	// For fedprox-synthetic: give all devices the same data distribution.
	IID bool `json:"iid,omitempty" yaml:"iid"`
	// Number of examples to generate, of which a fifth are used for testing. The default is 2000
	// for the "blobs" data set, and 20,000 sessions for "shop". For "trainer": the number of
	// examples that the trainer has.
	Examples int `json:"examples,omitempty" yaml:"examples" usual:"which depends on the data set"`
	// For the "blobs" data set: the number of features. The default is 20.
	Features int `json:"features,omitempty" yaml:"features" usual:"20"`
	// For the "blobs" data set: the number of classes. The default is 10.
	Classes int `json:"classes,omitempty" yaml:"classes" usual:"10"`
	// For the "shop" data set: the number of users. The default is 200.
	Users int `json:"users,omitempty" yaml:"users" usual:"200"`

	// Fraction of the training examples that are given to the server, without labels, instead of to
	// the nodes.
	Public float64 `json:"public,omitempty" yaml:"public"`
}

// At returns a copy of the settings in which Path is set to `path`. It clears the options that
// apply only to generated data.
func (s DataSettings) At(path string) DataSettings {
	s.Path, s.Alpha, s.Beta, s.IID = path, 0, 0, false
	return s
}

// AreRows reports whether the settings select tabular data with a schema. As an exception, it
// returns false for the default data set ("shoppers"), which is also tabular.
func (s DataSettings) AreRows() bool {
	return s.Schema != "" ||
		slices.Contains([]string{"questions", "loans", "trips", "purchases", "shop"}, s.Name)
}

// Dataset holds the training and test data of a simulation. It is read-only.
type Dataset struct {
	Train, Test datasets.Set
	// Columns holds, for each column name, one integer per training example. The integer identifies
	// the example's value in that column. Partitions use it to keep examples with the same value
	// together.
	Columns map[string][]int32
	Natural string // column that identifies each example's owner; empty if unknown
	// Tables holds the size of each embedding table, for architectures whose inputs are ids.
	Tables []int
	// Steps is the length of the time series that the "arrays" data set holds, or 0. A series that
	// a schema can describe is a flat vector, one step after another.
	Steps int
	// TestsNewest is true if the test rows are the newest rows of the training file.
	TestsNewest bool
	// TestHas lists, for each test example, the items that its owner already has. Recommenders
	// exclude these items. It may be nil.
	TestHas [][]int32
	// TestOwners holds the id of each test example's owner. The training examples use the same ids,
	// in Columns[Natural]. TestOwners is nil if the owners are unknown.
	TestOwners []int32

	Trainer *TrainerData // nil unless a trainer reads the examples itself

	Schema *schemas.Schema // nil unless a schema describes the examples
	// TrainRows and TestRows are the table rows from which Train and Test were computed. They are
	// nil if the examples did not come from rows.
	TrainRows, TestRows []schemas.Row
	Statistics          *schemas.Statistics // statistics used to standardise the features of rows

	// ValidationRows holds the rows on which nodes evaluate each round's model. It is nil if the
	// data set has no validation split.
	ValidationRows   []schemas.Row
	ValidationHas    [][]int32 // items that the owner of each validation row already has
	ValidationOwners []int32   // id of each validation row's owner, as in TestOwners

	// Digests holds the digests of the files that a Loader read, in the format of
	// simulate.Result.Inputs. It is nil for data that was not read from files.
	Digests map[string]string
	// Warnings lists skipped rows and doubts about the data. They become notes of each run.
	Warnings []string

	// `names` holds the name of each owner, indexed by owner id. It is nil if the names are unknown
	// or are defined by the schema.
	names []string
	// `features` caches the results of WithInputs, which are copies of this data set with features
	// added. It is set only if this data set has labels but no features yet.
	features *featureCache
	// arrayLabels holds the unscaled training and test labels of the "arrays" data set, or nil.
	arrayLabels []float64
}

// LabelKind returns the kind of the label column, or "" if the data set has no schema.
func (d *Dataset) LabelKind() schemas.Kind {
	if d.Schema == nil {
		return ""
	}
	return d.Schema.LabelColumn().Kind
}

// GroupName returns the name of the column value that has the id `group` in d.Columns[column]. It
// returns "" if the value has no name.
func (d *Dataset) GroupName(column string, group int32) string {
	switch {
	case column == d.Natural:
		if int(group) < len(d.names) {
			return d.names[group]
		}
	case d.Schema != nil:
		return d.Schema.GroupName(column, group)
	}
	return ""
}

// datasetInfo describes a data set.
type datasetInfo struct {
	keys []string // YAML keys of the settings that the data set supports, apart from "name"
	// files lists the files expected in the data directory, each optionally with the suffix .gz. It
	// is nil if the data set is not read from a directory.
	files  []string
	seeded func(s DataSettings) bool // reports whether the data depends on the random seed
	read   func(l *Loader, s DataSettings, seed uint64) (*Dataset, error)
}

var mnistFiles = []string{"train-images-idx3-ubyte", "train-labels-idx1-ubyte",
	"t10k-images-idx3-ubyte", "t10k-labels-idx1-ubyte"}

func always(DataSettings) bool        { return true }
func never(DataSettings) bool         { return false }
func isGenerated(s DataSettings) bool { return s.Path == "" }

// dataSets maps names to data sets.
var dataSets = map[string]datasetInfo{
	"shoppers":      {nil, nil, always, loadShoppers},
	"questions":     {[]string{"validate"}, nil, always, loadTable},
	"loans":         {[]string{"validate"}, nil, always, loadTable},
	"trips":         {[]string{"validate"}, nil, always, loadTable},
	"purchases":     {[]string{"length", "next", "validate"}, nil, never, loadPurchases},
	"fashion-mnist": {[]string{"path"}, mnistFiles, never, loadImages},
	"mnist":         {[]string{"path"}, mnistFiles, never, loadImages},
	"banking77": {[]string{"path", "length", "buckets", "words", "characters"},
		[]string{"train.csv", "test.csv"}, never, loadBanking},
	"tinyshakespeare": {[]string{"path", "length"}, []string{"input.txt"}, never, loadShakespeare},
	"online-retail": {[]string{"path", "length", "form"}, []string{"purchases.csv"}, never,
		loadRetail},
	"fedprox-synthetic": {[]string{"path", "alpha", "beta", "iid"}, nil, isGenerated, loadSynthetic},
	"shop":              {[]string{"users", "examples"}, nil, always, generateShop},
	"blobs":             {[]string{"examples", "features", "classes"}, nil, always, generateBlobs},
	"rows":              {[]string{"path", "test", "schema", "by", "read"}, nil, always, loadUserRows},

	arraysName: {[]string{"path", "test", "by", "label", "task", "size"}, nil, lacksTestArrays,
		loadArrays},

	TrainerName: {[]string{"path", "examples", "by", "label"}, nil, never, loadTrainerData},
}

// DataSets returns the sorted names of all data sets.
func DataSets() []string { return slices.Sorted(maps.Keys(dataSets)) }

// find checks the settings and returns the data set that they name.
func (s *DataSettings) find() (datasetInfo, error) {
	if s.Name == "" && (s.Schema != "" || s.Path != "" && s.Read != data.Options{}) {
		s.Name = "rows"
	} else if s.Name == "" && s.Path != "" {
		s.Name = arraysName
	}
	s.Name = cmp.Or(s.Name, "shoppers")
	d, ok := dataSets[s.Name]
	if name := strings.ToLower(s.Name); strings.HasPrefix(name, "cifar") || name == "femnist" {
		return d, setting.Errorf("name", " %.40q is not built in; remove it, and set path to .npz or "+
			"Parquet files as shown in %s", s.Name, arrays.Guide)
	}
	if !ok {
		return d, setting.Errorf("name", " %.40q: %s", s.Name, nearest.OneOf(s.Name, DataSets()))
	}
	for _, f := range []struct {
		key string
		set bool
	}{
		{"path", s.Path != ""}, {"schema", s.Schema != ""}, {"test", s.Test != ""}, {"by", s.By != ""},
		{"read", s.Read != data.Options{}}, {"length", s.Length != 0}, {"form", s.Form != ""},
		{"buckets", s.Buckets != 0}, {"words", s.Words != 0}, {"characters", s.Characters != 0},
		{"next", s.Next != ""}, {"validate", s.Validate}, {"alpha", s.Alpha != 0},
		{"beta", s.Beta != 0}, {"iid", s.IID}, {"examples", s.Examples != 0},
		{"features", s.Features != 0}, {"classes", s.Classes != 0}, {"users", s.Users != 0},
		{"label", s.Label != ""}, {"task", s.Task != ""}, {"size", s.Size != 0},
	} {
		if f.set && !slices.Contains(d.keys, f.key) {
			return d, setting.Errorf(f.key, " does not apply to %s, only to %s", s.Name,
				strings.Join(dataSetsWith(f.key), ", "))
		}
	}
	return d, s.checkFiles(d)
}

// dataSetsWith returns the names of the data sets that support an option.
func dataSetsWith(key string) (names []string) {
	for _, name := range DataSets() {
		if slices.Contains(dataSets[name].keys, key) {
			names = append(names, name)
		}
	}
	return names
}

// checkFiles returns an error that names the first missing file of a published data set.
func (s *DataSettings) checkFiles(d datasetInfo) error {
	if d.files == nil {
		return nil
	}
	want := fmt.Sprintf("expected a directory that contains %s, optionally compressed as .gz; see "+
		"docs/reference/data-sets.md for where to download the files", strings.Join(d.files, ", "))
	if s.Path == "" {
		return setting.At("path", fmt.Errorf("%s requires path: %s", s.Name, want))
	}
	info, err := os.Stat(s.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return setting.Errorf("path", ": %s does not exist; %s", s.Path, want)
	case err != nil:
		return setting.Errorf("path", ": %w", err)
	case !info.IsDir():
		return setting.Errorf("path", ": %s is a file; %s", s.Path, want)
	}
	for _, name := range d.files {
		if !exists(filepath.Join(s.Path, name)) && !exists(filepath.Join(s.Path, name+".gz")) {
			return setting.Errorf("path", ": %s contains neither %s nor %s.gz; %s", s.Path, name, name, want)
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Examples returns the labels and groups of the training examples, as input for a partitioner.
func (d *Dataset) Examples() partition.Examples {
	x := partition.Examples{Labels: make([]int32, d.Train.Len()), Classes: 1, Columns: d.Columns,
		Natural: d.Natural}
	if d.Trainer != nil && d.Trainer.NoLabels != nil {
		return x
	}
	if d.Train.Targets == 1 && d.LabelKind() != schemas.Numeric && d.LabelKind() != schemas.Text {
		x.Classes = max(d.Train.Classes, 2)
		for i, y := range d.Train.Y {
			x.Labels[i] = int32(y)
		}
	}
	return x
}

// Check returns an error if the data set cannot be used for training and testing.
func (d *Dataset) Check() error {
	if d.Train.Len() == 0 || d.Test.Len() == 0 && d.Trainer == nil {
		return fmt.Errorf("the data set has %d training and %d test examples; expected at least "+
			"1 of each",
			d.Train.Len(), d.Test.Len())
	}
	if d.Natural != "" && d.Columns[d.Natural] == nil {
		return fmt.Errorf("the data set has no column %q, which should identify each example's owner",
			d.Natural)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Columns)) {
		if n := len(d.Columns[name]); n != d.Train.Len() {
			return fmt.Errorf("column %q has %d values for %d examples", name, n, d.Train.Len())
		}
	}
	return nil
}
