// Package dataset reads the data sets that experiments name: published files, rows of the user's
// own, and made-up data.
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
	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/simulate/partition"
)

// DataSettings name a data set and its options. The zero value of a field stands for its usual
// value. An option that the data set does not have is an error.
type DataSettings struct {
	// one of DataSets; usually shoppers, or rows if there is a schema
	Name string `json:"name,omitempty" yaml:"name"`
	// directory of the published files, or the file
	Path string `json:"path,omitempty" yaml:"path"`
	// rows: file with test rows; usually a fifth of the rows in path
	Test string `json:"test,omitempty" yaml:"test"`
	// rows: file that describes the columns
	Schema string `json:"schema,omitempty" yaml:"schema"`
	// rows: column that names the owner of each row; natural partitions use it, and the schema may
	// ignore it
	By string `json:"by,omitempty" yaml:"by"`
	// rows: format of the file, as far as the file does not show it
	Read data.Options `json:"read,omitzero" yaml:"read"`

	// length of an example; usually 80 characters (tinyshakespeare), 192 n-grams (banking77) or 20
	// products (online-retail, purchases)
	Length int `json:"length,omitempty" yaml:"length" usual:"the data set's"`
	// banking77: number of ids that n-grams are hashed to, usually 65,536; the longest n-gram of
	// words, usually 2; and that of characters, usually 4. They are as in a text column of a schema
	Buckets    int `json:"buckets,omitempty" yaml:"buckets" usual:"65536"`
	Words      int `json:"words,omitempty" yaml:"words" usual:"2"`
	Characters int `json:"characters,omitempty" yaml:"characters" usual:"4"`
	// online-retail: steps, the usual, of customer and product; or items
	Form string `json:"form,omitempty" yaml:"form"`
	// purchases: item, the usual, predicts the next line of an invoice; visit the first of the next
	// one
	Next string `json:"next,omitempty" yaml:"next"`
	// purchases, questions, loans, trips: measure on the validation part, to choose settings without
	// seeing the test part
	Validate bool `json:"validate,omitempty" yaml:"validate"`

	// fedprox-synthetic: how much the devices' models differ; with a path, alpha, beta and iid only
	// describe the file
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha"`
	// fedprox-synthetic: how much the devices' examples differ
	Beta float64 `json:"beta,omitempty" yaml:"beta"`
	// fedprox-synthetic: all devices are alike
	IID bool `json:"iid,omitempty" yaml:"iid"`
	// number of examples to generate, a fifth of them for testing; usually 2000 (blobs) or 20,000
	// sessions (shop)
	Examples int `json:"examples,omitempty" yaml:"examples" usual:"the data set's"`
	// blobs: usually 20
	Features int `json:"features,omitempty" yaml:"features" usual:"20"`
	// blobs: usually 10
	Classes int `json:"classes,omitempty" yaml:"classes" usual:"10"`
	// shop: usually 200
	Users int `json:"users,omitempty" yaml:"users" usual:"200"`

	// share of the training examples that the server gets instead of the nodes, without labels
	Public float64 `json:"public,omitempty" yaml:"public"`
}

// At returns the settings for the same data in files, without the options for generating it.
func (s DataSettings) At(path string) DataSettings {
	s.Path, s.Alpha, s.Beta, s.IID = path, 0, 0, false
	return s
}

// AreRows reports whether the settings name rows with a schema, other than the usual shoppers.
func (s DataSettings) AreRows() bool {
	return s.Schema != "" ||
		slices.Contains([]string{"questions", "loans", "trips", "purchases", "shop"}, s.Name)
}

// Dataset is the data from which a simulated fleet learns, and the test set. It is read-only.
type Dataset struct {
	Train, Test datasets.Set
	Columns     map[string][]int32 // groups of training examples by column name, for partitions
	Natural     string             // column that names the examples' owners; empty if unknown
	// number of ids of each kind, for architectures that read ids
	Tables []int
	// for each test example all items that its owner has, which no recommender offers; may be nil
	TestHas    [][]int32
	TestOwners []int32 // each test example's group in the natural column; nil if unknown

	Schema              *schemas.Schema     // of rows; nil for other data
	TrainRows, TestRows []schemas.Row       // that the examples were made from; nil if there are none
	Statistics          *schemas.Statistics // of rows: standardised the features

	// rows on which nodes compare the models of their rounds; nil if the data set has none
	ValidationRows   []schemas.Row
	ValidationHas    [][]int32 // as TestHas
	ValidationOwners []int32   // as TestOwners

	// of the files that a Loader read, as in simulate.Result.Inputs; nil for other data
	Digests map[string]string

	// of the natural column's groups; nil if unknown or in the schema
	names []string
	// nil unless the examples have only their labels yet
	features *featureCache
}

// LabelKind is the kind of the label's column; empty if the examples are not rows.
func (d *Dataset) LabelKind() schemas.Kind {
	if d.Schema == nil {
		return ""
	}
	return d.Schema.LabelColumn().Kind
}

// GroupName returns a group's value in a column, or "" if it has no name.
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
	keys []string // options that it reads besides name
	// files in the directory path, each plain or with .gz; nil if path is not a directory
	files  []string
	seeded func(s DataSettings) bool // reports whether the seed changes the data
	read   func(l *Loader, s DataSettings, seed uint64) (*Dataset, error)
}

var mnistFiles = []string{"train-images-idx3-ubyte", "train-labels-idx1-ubyte",
	"t10k-images-idx3-ubyte", "t10k-labels-idx1-ubyte"}

func always(DataSettings) bool        { return true }
func never(DataSettings) bool         { return false }
func isGenerated(s DataSettings) bool { return s.Path == "" }

// dataSets has all data sets by name.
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
}

// DataSets returns the names of all data sets in order.
func DataSets() []string { return slices.Sorted(maps.Keys(dataSets)) }

// find checks the settings and returns the data set that they name.
func (s *DataSettings) find() (datasetInfo, error) {
	if s.Name == "" && (s.Schema != "" || s.Path != "") {
		s.Name = "rows"
	}
	s.Name = cmp.Or(s.Name, "shoppers")
	d, ok := dataSets[s.Name]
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
	} {
		if f.set && !slices.Contains(d.keys, f.key) {
			return d, setting.Errorf(f.key, " is not for %s, but for %s", s.Name,
				strings.Join(dataSetsWith(f.key), ", "))
		}
	}
	return d, s.checkFiles(d)
}

// dataSetsWith returns the data sets that read an option.
func dataSetsWith(key string) (names []string) {
	for _, name := range DataSets() {
		if slices.Contains(dataSets[name].keys, key) {
			names = append(names, name)
		}
	}
	return names
}

// checkFiles names the first missing file of a published data set.
func (s *DataSettings) checkFiles(d datasetInfo) error {
	if d.files == nil {
		return nil
	}
	want := fmt.Sprintf("want the directory with %s, plain or with .gz; docs/reference/fleets.md says where to get them", strings.Join(d.files, ", "))
	if s.Path == "" {
		return setting.At("path", fmt.Errorf("%s needs path: %s", s.Name, want))
	}
	info, err := os.Stat(s.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return setting.Errorf("path", ": there is no %s: %s", s.Path, want)
	case err != nil:
		return setting.Errorf("path", ": %w", err)
	case !info.IsDir():
		return setting.Errorf("path", ": %s is a file: %s", s.Path, want)
	}
	for _, name := range d.files {
		if !exists(filepath.Join(s.Path, name)) && !exists(filepath.Join(s.Path, name+".gz")) {
			return setting.Errorf("path", ": %s has neither %s nor %s.gz: %s", s.Path, name, name, want)
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Examples returns what a partition needs to know.
func (d *Dataset) Examples() partition.Examples {
	x := partition.Examples{Labels: make([]int32, d.Train.Len()), Classes: 1, Columns: d.Columns,
		Natural: d.Natural}
	if d.Train.Targets == 1 && d.LabelKind() != schemas.Numeric {
		x.Classes = max(d.Train.Classes, 2)
		for i, y := range d.Train.Y {
			x.Labels[i] = int32(y)
		}
	}
	return x
}

// Check refuses data that cannot be used for training and testing.
func (d *Dataset) Check() error {
	if d.Train.Len() == 0 || d.Test.Len() == 0 {
		return fmt.Errorf("%d examples for training and %d for testing, want at least 1 of each",
			d.Train.Len(), d.Test.Len())
	}
	if d.Natural != "" && d.Columns[d.Natural] == nil {
		return fmt.Errorf("the natural column %q does not exist", d.Natural)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Columns)) {
		if n := len(d.Columns[name]); n != d.Train.Len() {
			return fmt.Errorf("column %q has %d values for %d examples", name, n, d.Train.Len())
		}
	}
	return nil
}
