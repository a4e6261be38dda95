// Package arrays reads labelled examples from the files that researchers have: NumPy's .npz, and
// Parquet with images as Hugging Face publishes it. These files need no schema. List finds the
// files in a directory, and Read reads one. Pickles are never read.
package arrays

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"choir.example/internal/platform/memory"
)

// Guide is the page that describes the supported layouts.
const Guide = "docs/how-to/research-data.md"

// MaxExamples is the maximum number of examples. A float32 holds every index below it exactly.
const MaxExamples = 1 << 24

// Options select the parts of a file.
type Options struct {
	Label  string // array or column of labels; empty selects the usual one
	Client string // array or column of client ids; a file need not have it
	Size   int    // if not 0, Parquet images are resized to Size × Size
	Series bool   // whether the inputs are time series instead of vectors or images
	Warn   func(text string)
}

// LabelType is the type in which a file stores its labels.
type LabelType string

// The label types. Booleans count as integers.
const (
	Integers LabelType = "integers"
	Floats   LabelType = "floats"
	Strings  LabelType = "strings"
)

// Examples are one file's training or test examples. The inputs stay in their stored form, which is
// usually far smaller than float32.
type Examples struct {
	Source    string // names the examples in messages
	Shape     []int  // [features], [steps, features] or [height, width, channels]
	Bytes     bool   // true if the values are stored as uint8
	Encoded   bool   // true for PNG and JPEG files, which Input can also decode to three channels
	Labels    []string
	LabelType LabelType
	Clients   []string // nil if the file has no client ids
	Names     []string // the file's arrays or columns
	// Input writes the unscaled values of example i to x. It is safe for concurrent use.
	Input func(i int, x []float32) error
	// Has16Bits reports whether example i is a 16-bit PNG. It is nil unless Encoded is true.
	Has16Bits func(i int) bool
}

// Describe returns the properties that all examples of a data set must share.
func (e *Examples) Describe() string {
	inputs := "non-uint8 values"
	if e.Encoded {
		inputs = "image files"
	} else if e.Bytes {
		inputs = "uint8 values"
	}
	return fmt.Sprintf("%s of shape %v with %s as labels", inputs, e.Shape, e.LabelType)
}

// Read reads a file. One of the two results may be nil.
func Read(path string, o Options) (train, test *Examples, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	content := io.NewSectionReader(f, 0, info.Size())
	if IsNPZ(path) {
		train, test, err = readNPZ(content, path, o)
	} else if o.Series {
		err = errors.New("a recurrent first layer reads time series, which must be in a .npz file")
	} else {
		train, err = readParquet(content, path, o)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return train, test, nil
}

// IsNPZ reports whether a path has the extension .npz.
func IsNPZ(path string) bool { return strings.EqualFold(filepath.Ext(path), ".npz") }

var (
	leafStart = regexp.MustCompile(`^\s*\{\s*"(users|num_samples)"\s*:\s*\[`)
	cifarName = regexp.MustCompile(`^(data_batch_\d|test_batch)(\.bin)?$|^cifar-100?-.*\.tar\.gz$`)
)

// CheckFormat returns an error if a file is in a research format that must be converted first.
func CheckFormat(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	head := make([]byte, 64)
	if f, err := os.Open(path); err == nil {
		_, _ = f.Read(head) // the file's reader reports errors
		f.Close()
	}
	var format string
	switch {
	case head[0] == 0x80 && head[1] >= 2 && head[1] <= 5:
		format = "a Python pickle"
	case cifarName.MatchString(filepath.Base(path)):
		format = "in CIFAR's own format"
	case leafStart.Match(head):
		format = "in LEAF's JSON format"
	default:
		return nil
	}
	return fmt.Errorf("%s is %s, which choir does not read; convert it to .npz as shown in %s",
		path, format, Guide)
}

// CheckMemory returns an error if the process cannot allocate the given number of bytes.
func CheckMemory(bytes int64) error {
	if ok, available := memory.Fits(bytes); !ok || bytes != int64(int(bytes)) {
		return fmt.Errorf("the examples need %.1f GB of memory, but only %.1f GB is available; use "+
			"fewer or smaller examples", float64(bytes)/1e9, float64(available)/1e9)
	}
	return nil
}
