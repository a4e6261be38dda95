package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/bits"
	"runtime"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/filedigest"
	"choir.example/internal/data/readers/arrays"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"

	"golang.org/x/sync/errgroup"
)

// arraysName is the name of the data set that consists of the user's files without a schema.
const arraysName = "arrays"

// example refers to one example in a file.
type example struct {
	*arrays.Examples
	index int
}

// arrayLoader holds the state of loadArrays.
type arrayLoader struct {
	settings    DataSettings
	train, test []example
	first       *arrays.Examples // all other examples must resemble these
	digests     map[string]string
	warnings    []string
}

// lacksTestArrays reports whether loadArrays may have to hold out test examples.
func lacksTestArrays(s DataSettings) bool {
	train, test, _, err := arrays.List(s.Path)
	return err == nil && s.Test == "" && test == nil && !arrays.HasTest(train[0].Path)
}

// loadArrays reads .npz files and Parquet images.
func loadArrays(l *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	a := &arrayLoader{settings: s, digests: map[string]string{}}
	if err := a.readSplits(seed); err != nil {
		return nil, err
	}
	d := &Dataset{Digests: a.digests}
	for _, step := range []func(*Dataset) error{a.setOwners, a.setInputs, a.setLabels} {
		if err := step(d); err != nil {
			return nil, setting.At("path", err)
		}
	}
	d.Warnings = a.warnings
	if l.Warn != nil && d.Warnings != nil {
		l.Warn(s.Path, validate.Skipped{Warnings: d.Warnings})
	}
	return d, nil
}

func (a *arrayLoader) warn(text string) {
	if text = a.settings.Path + ": " + text; !slices.Contains(a.warnings, text) {
		a.warnings = append(a.warnings, text)
	}
}

// readSplits sets a.train and a.test.
func (a *arrayLoader) readSplits(seed uint64) (err error) {
	s := a.settings
	if s.Path == "" {
		return errors.New("path is required; see " + arrays.Guide)
	}
	if s.Task != "" && s.Task != classification && s.Task != regression {
		return setting.Errorf("task", " is %.40q; expected %s or %s", s.Task, classification, regression)
	}
	if err := setting.CheckRange("size", float64(s.Size), 0, schemas.MaxPixels); err != nil {
		return err
	}
	if a.train, a.test, err = a.read(filedigest.Data, s.Path); err != nil {
		return setting.In("path", err)
	}
	if s.Test != "" {
		var plain []example
		if plain, a.test, err = a.read(filedigest.Test, s.Test); err != nil {
			return setting.In("test", err)
		}
		if a.test == nil {
			a.test = plain
		}
	} else if a.test == nil && lacksTestArrays(s) {
		a.train, a.test = holdOut(a.train, seed)
	}
	if a.train == nil || a.test == nil {
		return fmt.Errorf("the files have %d training and %d test examples; expected at least 1 of each",
			len(a.train), len(a.test))
	}
	return nil
}

// read reads the files at path, and records their digest under key.
func (a *arrayLoader) read(key, path string) (train, test []example, err error) {
	trainFiles, testFiles, unused, err := arrays.List(path)
	if err == nil && key == filedigest.Data {
		err = checkTrainingFiles(trainFiles)
	}
	if err != nil {
		return nil, nil, err
	}
	if a.digests[key], err = digestSplits(trainFiles, testFiles); err != nil {
		return nil, nil, err
	}
	s := a.settings
	options := arrays.Options{Label: s.Label, Client: s.By, Size: s.Size, Series: s.Series,
		Warn: a.warn}
	withTest := 0 // number of files that have x_test
	for _, split := range []struct {
		files []arrays.File
		into  *[]example
	}{{trainFiles, &train}, {testFiles, &test}} {
		for _, f := range split.files {
			if f.Shards != 0 && f.Shards != len(split.files) {
				a.warn(fmt.Sprintf("found %d of a split's %d shards", len(split.files), f.Shards))
			}
			plain, held, err := arrays.Read(f.Path, options)
			if err = cmp.Or(err, a.add(split.into, plain, f), a.add(&test, held, f)); err != nil {
				return nil, nil, err
			}
			if held != nil {
				withTest++
			}
		}
	}
	switch {
	case s.Test != "" || testFiles != nil:
	case withTest == 0 && unused != nil:
		a.warn(fmt.Sprintf("the splits %q are not used, and a fifth of the training examples are held "+
			"out for testing; to test on a split, set data.test", unused))
	case withTest > 0 && withTest < len(trainFiles):
		a.warn(fmt.Sprintf("x_test is in only %d of %d files, so the test set has size %d; put x_test "+
			"in all files or in none, or set data.test", withTest, len(trainFiles), len(test)))
	}
	return train, test, nil
}

// digestSplits hashes the files' contents, and what their names mean.
func digestSplits(splits ...[]arrays.File) (string, error) {
	return filedigest.Digest(func(w io.Writer) error {
		for i, files := range splits {
			for _, f := range files {
				digest, err := filedigest.File(f.Path)
				if err != nil {
					return err
				}
				fmt.Fprintf(w, "%d %q %s\n", i, f.Client, digest)
			}
		}
		return nil
	})
}

// add appends the examples of file f to a split. e may be nil.
func (a *arrayLoader) add(split *[]example, e *arrays.Examples, f arrays.File) error {
	if e == nil || len(e.Labels) == 0 {
		return nil
	}
	a.first = cmp.Or(a.first, e)
	if e.Encoded && a.first.Encoded { // one colour image makes all images colour
		channels := max(e.Shape[2], a.first.Shape[2])
		e.Shape[2], a.first.Shape[2] = channels, channels
	}
	if got, want := e.Describe(), a.first.Describe(); got != want {
		return fmt.Errorf("%s has %s, but %s has %s; store them alike", e.Source, got, a.first.Source,
			want)
	}
	if len(*split)+len(e.Labels) > arrays.MaxExamples {
		return fmt.Errorf("the files have more than %d examples", arrays.MaxExamples)
	}
	if e.Clients == nil && f.Client != "" && cmp.Or(a.settings.By, byFile) == byFile {
		e.Clients = slices.Repeat([]string{f.Client}, len(e.Labels))
	}
	for i := range e.Labels {
		*split = append(*split, example{e, i})
	}
	return nil
}

// holdOut selects a fifth of the examples for testing.
func holdOut(all []example, seed uint64) (train, test []example) {
	indices := datasets.Set{Y: make([]float32, len(all)), Input: []int{0}, Targets: 1}
	for i := range all {
		indices.Y[i] = float32(i)
	}
	rest, part := indices.Divide(.2, seed)
	for _, i := range rest.Y {
		train = append(train, all[int(i)])
	}
	for _, i := range part.Y {
		test = append(test, all[int(i)])
	}
	return train, test
}

// setOwners numbers the clients in the order of their names.
func (a *arrayLoader) setOwners(d *Dataset) error {
	column := cmp.Or(a.settings.By, "client")
	var clients []string
	for _, e := range slices.Concat(a.train, a.test) {
		if e.Clients == nil {
			break
		}
		clients = append(clients, e.Clients[e.index])
	}
	n := len(a.train)
	if len(clients) < n {
		e := a.train[len(clients)]
		if clients != nil || a.settings.By != "" {
			return fmt.Errorf("%s has no client ids named %q; set data.by to one of %.40q", e.Source,
				column, e.Names)
		}
		return nil
	}
	owners, names := enumerate(clients, arrays.CompareNames)
	d.Natural, d.names, d.Columns = column, names, map[string][]int32{column: owners[:n:n]}
	if len(owners) == n+len(a.test) {
		d.TestOwners = owners[n:]
	}
	return nil
}

// enumerate returns each value's index among the sorted distinct values, and those values.
func enumerate(values []string, compare func(a, b string) int) (indices []int32, names []string) {
	index := map[string]int32{}
	for _, v := range values {
		index[v] = 0
	}
	names = slices.SortedFunc(maps.Keys(index), compare)
	for i, name := range names {
		index[name] = int32(i)
	}
	for _, v := range values {
		indices = append(indices, index[v])
	}
	return indices, names
}

// setInputs decodes the examples, and scales bytes to [0, 1] unless they are a time series.
func (a *arrayLoader) setInputs(d *Dataset) error {
	d.Train = datasets.Set{Input: a.first.Shape, Targets: 1}
	all, n := slices.Concat(a.train, a.test), d.Train.Values()
	if a.settings.Series {
		d.Steps = a.first.Shape[0]
		if n < schemas.MaxColumns {
			d.Train.Input = []int{n} // a schema can describe only flat features
		}
	}
	if err := arrays.CheckMemory(4 * int64(len(all)) * int64(n)); err != nil {
		return err
	}
	x, workers := make([]float32, len(all)*n), runtime.GOMAXPROCS(0)
	var group errgroup.Group
	for w := range workers {
		group.Go(func() error {
			for i := w; i < len(all); i += workers {
				e := all[i]
				if err := e.Input(e.index, x[i*n:][:n]); err != nil {
					return fmt.Errorf("%s, index %d: %w", e.Source, e.index, err)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	switch {
	case a.first.Encoded:
		a.scaleImages(all, x, n)
	// Bytes that are all 0 or 1 are binary features, not dark pixels.
	case a.first.Bytes && d.Steps == 0 && !within(x, 0, 1):
		for i := range x {
			x[i] *= 1. / 255
		}
	case !within(x, -100, 100):
		a.warn(fmt.Sprintf("x ranges from %g to %g and is not scaled, so a network may learn poorly; "+
			"store pixels as uint8, and standardise other features", slices.Min(x), slices.Max(x)))
	}
	d.Test = d.Train
	d.Train.X, d.Test.X = slices.Clip(x[:len(a.train)*n]), x[len(a.train)*n:]
	return nil
}

// scaleImages scales decoded image files of n values each to [0, 1]. Cameras and scanners often use
// only 10 or 12 of a PNG's 16 bits, so all such images share the smallest depth that holds them.
func (a *arrayLoader) scaleImages(all []example, x []float32, n int) {
	depth := 0
	for i, e := range all {
		if e.Has16Bits(e.index) {
			depth = max(depth, 8, bits.Len16(uint16(slices.Max(x[i*n:][:n]))))
		}
	}
	white := 1<<depth - 1
	if depth > 0 && depth < 16 {
		a.warn(fmt.Sprintf("the 16-bit images use only %d bits, so their pixels are divided by %d",
			depth, white))
	}
	for i, e := range all {
		factor := float32(1. / 255)
		if e.Has16Bits(e.index) {
			factor = 1 / float32(white)
		}
		for k := range n {
			x[i*n+k] *= factor
		}
	}
}

func within(x []float32, low, high float32) bool {
	return !slices.ContainsFunc(x, func(v float32) bool { return v < low || v > high })
}
