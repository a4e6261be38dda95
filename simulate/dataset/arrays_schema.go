package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers/arrays"
	"choir.example/internal/data/schemas"
)

// maxClasses keeps a column of ids or amounts from creating a huge output layer.
const maxClasses = 1 << 15

// usualClasses is the most classes that numeric labels can have without looking like amounts.
const usualClasses = 1000

// The values of DataSettings.Task.
const (
	classification = "classification"
	regression     = "regression"
)

// setLabels sets the labels and, if possible, a schema. The schema tells the simulator the task,
// and lets the saved model predict from files.
func (a *arrayLoader) setLabels(d *Dataset) error {
	y, label, err := a.parseLabels()
	if err != nil {
		return err
	}
	n, classes := len(a.train), max(len(label.Categories), 1)
	d.Train.Classes, d.Test.Classes = classes, classes
	d.Schema = d.arraySchema(label)
	if d.Schema == nil && label.Kind == schemas.Numeric {
		return fmt.Errorf("regression needs at most %d features, or grey "+
			"or RGB images with pixels as uint8 or from 0 to 1, or time series and a recurrent "+
			"first layer", schemas.MaxColumns-1)
	}
	shift, scale := 0., 1.
	if d.Schema != nil {
		// The inputs are not standardised, so the statistics of a sample suffice.
		sample := arrayRows(d.Schema, &d.Train, y[:n], 1+len(d.Train.X)>>22)
		d.Statistics, err = schemas.NewStatistics(d.Schema, schemas.Collect(d.Schema, sample))
		if err != nil {
			return err
		}
		if label.Kind == schemas.Numeric {
			shift, scale = d.Statistics.TargetScale()
		}
	}
	targets := make([]float32, len(y))
	for i, v := range y {
		targets[i] = float32((v - shift) / scale)
	}
	d.Train.Y, d.Test.Y, d.arrayLabels = targets[:n:n], targets[n:], y
	return nil
}

// parseLabels returns the training labels followed by the test labels, and their column.
func (a *arrayLoader) parseLabels() (y []float64, c schemas.Column, err error) {
	c = schemas.Column{Name: cmp.Or(a.settings.Label, "label"), Kind: schemas.Category, Required: true}
	var texts []string
	for _, e := range slices.Concat(a.train, a.test) {
		texts = append(texts, e.Labels[e.index])
	}
	indices, names := enumerate(texts, strings.Compare)
	stored, whole := a.first.LabelType, true
	for i, text := range texts {
		v := float64(indices[i])
		if stored != arrays.Strings {
			v, err = strconv.ParseFloat(text, 64)
		}
		if err != nil || math.IsInf(v, 0) {
			return nil, c, fmt.Errorf("a label is %.40q; expected a finite number", text)
		}
		y, whole = append(y, v), whole && v == math.Trunc(v)
	}
	low, high := slices.Min(y), slices.Max(y)
	task := cmp.Or(a.settings.Task, impliedTask(stored, whole, low, high, len(names)))
	switch {
	case low == high:
		return nil, c, fmt.Errorf("every label is %.40q; expected at least two values", names[0])
	case task == "":
		return nil, c, fmt.Errorf("the labels are %d different whole numbers from %.0f to %.0f, which "+
			"could be classes or amounts; set data.task to %s or %s", len(names), low, high,
			classification, regression)
	case task == regression && stored == arrays.Strings:
		return nil, c, errors.New("data.task is regression, but the labels are strings")
	case task == regression:
		c.Kind, c.Min, c.Max = schemas.Numeric, low, high
	case !whole:
		return nil, c, errors.New("data.task is classification, but some labels are not whole numbers")
	case low < 0 || high >= maxClasses:
		return nil, c, fmt.Errorf("the labels range from %.0f to %.0f; number classes from 0 to at most "+
			"%d, remove unlabelled examples, or set data.task to regression", low, high, maxClasses-1)
	case stored == arrays.Strings:
		c.Categories = names
	default:
		for class := range int(high) + 1 {
			c.Categories = append(c.Categories, strconv.Itoa(class))
		}
	}
	return y, c, nil
}

// impliedTask returns the task of labels with n distinct values from low to high, or "" if they could
// be classes as well as amounts.
func impliedTask(stored arrays.LabelType, whole bool, low, high float64, n int) string {
	const fewValues = 10
	numbered := whole && (low == 0 || low == 1) && high-low == float64(n-1) && high <= usualClasses
	switch {
	case stored == arrays.Strings, numbered && (stored == arrays.Integers || low == 0):
		return classification
	case stored == arrays.Integers, numbered, whole && n <= fewValues:
		return ""
	}
	return regression
}

// arraySchema returns a schema whose features are exactly the data set's inputs. It returns nil if
// there is none, as for normalised images. Regression cannot do without the label's statistics, so
// time series that are too long for a schema get one with only their first value.
func (d *Dataset) arraySchema(label schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: arraysName, Unit: "example", Label: label.Name}
	inputs := schemas.InputsStandard
	switch shape := d.Train.Input; {
	case len(shape) == 1 && shape[0] < schemas.MaxColumns:
		s.Columns, inputs = featureColumns(shape[0], d.Train.X, d.Test.X), schemas.InputsRaw
	case d.Steps > 0 && label.Kind == schemas.Numeric:
		s.Columns = featureColumns(1, d.Train.X)
		inputs = schemas.InputsRaw
	case len(shape) == 3 && within(d.Train.X, 0, 1):
		s.Image = shape
		s.Columns = []schemas.Column{{Name: "image", Kind: schemas.Image, Shape: shape, Required: true}}
	}
	s.Columns = append(s.Columns, label)
	if s.Validate() != nil {
		return nil
	}
	view, _ := s.WithInputs(inputs) // nil after an error
	return view
}

// featureColumns returns the columns x0, x1 and so on, with the ranges that the matrices have.
func featureColumns(width int, matrices ...[]float32) (columns []schemas.Column) {
	low, high := slices.Clone(matrices[0][:width]), slices.Clone(matrices[0][:width])
	for _, x := range matrices {
		for row := range slices.Chunk(x, width) {
			for k, v := range row {
				low[k], high[k] = min(low[k], v), max(high[k], v)
			}
		}
	}
	for k := range width {
		c := schemas.Column{Name: "x" + strconv.Itoa(k), Kind: schemas.Numeric, Min: float64(low[k]),
			Max: float64(high[k])}
		if c.Min == c.Max {
			c.Max++
		}
		columns = append(columns, c)
	}
	return columns
}

// arrayRows converts every step-th example to a row of a schema from arraySchema. Images are left
// black, because they have no statistics.
func arrayRows(s *schemas.Schema, set *datasets.Set, y []float64, step int) (rows []schemas.Row) {
	n, width := set.Values(), s.Values()
	for i := 0; i < len(y); i += step {
		row := make(schemas.Row, width)
		for k := 0; k < width-1 && s.Image == nil; k++ {
			row[k] = float64(set.X[i*n+k])
		}
		row[width-1] = y[i]
		rows = append(rows, row)
	}
	return rows
}

// HasRows reports whether WithRows returns a data set with table rows.
func (d *Dataset) HasRows() bool {
	return d.TrainRows != nil || d.arrayLabels != nil && d.Schema != nil && d.Schema.Image == nil &&
		d.Schema.Features() == d.Train.Values()
}

// WithRows returns a copy of flat arrays that has their examples as table rows too. It returns any
// other data set unchanged.
func (d *Dataset) WithRows() *Dataset {
	if d.TrainRows != nil || !d.HasRows() {
		return d
	}
	e := *d
	n := d.Train.Len()
	e.TrainRows = arrayRows(d.Schema, &d.Train, d.arrayLabels[:n], 1)
	e.TestRows = arrayRows(d.Schema, &d.Test, d.arrayLabels[n:], 1)
	e.ValidationRows = e.TestRows
	e.ValidationOwners = e.TestOwners
	return &e
}

// arraysWithInputs implements WithInputs for arrays. Their standard inputs are the stored values.
// Other encodings, such as the bins of trees, are computed from rows.
func (d *Dataset) arraysWithInputs(view *schemas.Schema) (*Dataset, error) {
	if view.Image != nil || view.Inputs() == schemas.InputsStandard || schemas.IsRaw(view) {
		return d, nil
	}
	if d.Steps > 0 {
		return nil, setting.Errorf("inputs", " is %s, but a recurrent first layer reads a time "+
			"series as it is stored; remove the setting", view.Inputs())
	}
	e, n := *d, d.Train.Len()
	e.TrainRows = arrayRows(view, &d.Train, d.arrayLabels[:n], 1)
	e.TestRows, e.arrayLabels = arrayRows(view, &d.Test, d.arrayLabels[n:], 1), nil
	return e.withFeatures(view)
}
