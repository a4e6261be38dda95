package samples

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// maxLEAF is the maximum size of a decompressed LEAF file: 1 GiB.
const maxLEAF = 1 << 30

// leafFile holds the training and test splits of a LEAF data set.
type leafFile struct {
	Train, Test *leafPart
}

// leafPart is one split in LEAF's JSON layout.
type leafPart struct {
	Users       []string            `json:"users"`
	Hierarchies []string            `json:"hierarchies"`
	Samples     []int               `json:"num_samples"`
	Data        map[string]leafUser `json:"user_data"`
}

type leafUser struct {
	X [][]float32 `json:"x"`
	Y []float32   `json:"y"`
}

// Owners holds the number of the user or device that each example belongs to.
type Owners struct {
	Train, Test []int32
	Names       []string // by number; nil if the owners have no names
}

// LEAF reads a data set that is partitioned by user, in LEAF's JSON layout (Caldas et al. 2018).
// The file may be compressed with gzip. It holds one object with the keys "train" and "test". Each
// of these has the keys "users", "num_samples" and "user_data". In a user's data, "x" is a list of
// equal-length feature vectors, and "y" is a list of classes numbered from 0.
//
// Examples are returned in the order in which the users are listed.
func LEAF(path string) (train, test datasets.Set, owners Owners, err error) {
	f, err := readLEAF(path)
	if err != nil {
		return datasets.Set{}, datasets.Set{}, Owners{}, fmt.Errorf("%s: %w", path, err)
	}
	if train, owners.Train, err = f.Train.set(); err != nil {
		return datasets.Set{}, datasets.Set{}, Owners{}, fmt.Errorf("%s: train: %w", path, err)
	}
	if test, owners.Test, err = f.Test.set(); err != nil {
		return datasets.Set{}, datasets.Set{}, Owners{}, fmt.Errorf("%s: test: %w", path, err)
	}
	if train.Input[0] != test.Input[0] {
		return datasets.Set{}, datasets.Set{}, Owners{},
			fmt.Errorf("%s: training examples have %d values, but test examples have %d",
				path, train.Input[0], test.Input[0])
	}
	classes := max(train.Classes, test.Classes, 2)
	train.Classes, test.Classes = classes, classes
	// The splits may list their users in different orders, and some users may be in only one.
	owners.Names = f.Train.Users
	numbers := map[string]int32{}
	for i, name := range owners.Names {
		numbers[name] = int32(i)
	}
	for i, user := range owners.Test {
		name := f.Test.Users[user]
		if _, known := numbers[name]; !known {
			numbers[name] = int32(len(owners.Names))
			owners.Names = append(owners.Names, name)
		}
		owners.Test[i] = numbers[name]
	}
	return train, test, owners, nil
}

func readLEAF(path string) (*leafFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	plain, err := parse.WithoutGzip(file, true)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(plain, maxLEAF+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxLEAF {
		return nil, fmt.Errorf("the file is larger than %d bytes", maxLEAF)
	}
	d, f := json.NewDecoder(bytes.NewReader(text)), &leafFile{}
	d.DisallowUnknownFields()
	if err := d.Decode(f); err != nil {
		return nil, fmt.Errorf("at byte %d: %w; expected an object with the keys train and test in "+
			"LEAF's layout",
			d.InputOffset()+1, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("unexpected text after the object, at byte %d", d.InputOffset()+1)
	}
	if f.Train == nil || f.Test == nil {
		return nil, errors.New(`expected a JSON object with both a "train" key and a "test" key`)
	}
	return f, nil
}

// set concatenates the examples of all users, and returns each example's user index in owners.
func (p *leafPart) set() (s datasets.Set, owners []int32, err error) {
	s = datasets.Set{Targets: 1}
	if len(p.Users) != len(p.Data) {
		return s, nil, fmt.Errorf("users has %d entries, but user_data has %d", len(p.Users), len(p.Data))
	}
	for i, name := range p.Users {
		u, ok := p.Data[name]
		if !ok {
			return s, nil, fmt.Errorf("user %s has no user_data", schemas.Quoted(name))
		}
		if len(u.X) != len(u.Y) || len(p.Samples) > i && p.Samples[i] != len(u.Y) {
			return s, nil, fmt.Errorf("user %s: the lengths do not match: x has %d entries, y has %d, and "+
				"num_samples is %v",
				schemas.Quoted(name), len(u.X), len(u.Y), p.Samples[i:min(i+1, len(p.Samples))])
		}
		for k, x := range u.X {
			if err := addExample(&s, x, u.Y[k]); err != nil {
				return s, nil, fmt.Errorf("user %s: example %d: %w", schemas.Quoted(name), k+1, err)
			}
			owners = append(owners, int32(i))
		}
	}
	if len(owners) == 0 {
		return s, nil, errors.New("no examples")
	}
	return s, owners, nil
}

// addExample appends an example to s, and raises s.Classes if necessary.
func addExample(s *datasets.Set, x []float32, y float32) error {
	if s.Input == nil {
		s.Input = []int{len(x)}
	}
	switch {
	case len(x) != s.Input[0] || len(x) == 0:
		return fmt.Errorf("x has %d values; expected %d", len(x), s.Input[0])
	case !schemas.IsID(float64(y), 0):
		return fmt.Errorf("y is %v; expected a class number, which is a non-negative integer", y)
	case y >= maxClasses:
		return fmt.Errorf("y is %v; expected a class number below %d", y, maxClasses)
	}
	s.X, s.Y, s.Classes = append(s.X, x...), append(s.Y, y), max(s.Classes, int(y)+1)
	return nil
}

// maxClasses is the maximum number of classes in a data set with numbered classes.
const maxClasses = 1 << 16
