package rowsfile

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// IsFolder reports whether a path is a directory.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// IsImageFolder reports whether path is a directory tree that contains images. A partitioned
// Parquet directory, with subdirectories such as shop=a, does not count even if it also contains an
// image.
func IsImageFolder(path string) bool {
	if !IsFolder(path) {
		return false
	}
	parts, _ := fs.Glob(os.DirFS(path), "*=*/*.parquet") // Glob fails only for a malformed pattern.
	return len(parts) == 0 && imagefile.AnyIn(os.DirFS(path))
}

// OpenTable opens a data file or a directory of Parquet files. It rejects a directory of images.
func OpenTable(path string) (io.ReadSeekCloser, error) {
	if IsImageFolder(path) {
		return nil, fmt.Errorf("%s is a directory of images; draft a schema for it with choir data "+
			"schema --draft",
			path)
	}
	file, err := new(readers.CSV).Open(path, &schemas.Schema{})
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	return file, nil
}

// HasImageField reports whether a file from CSV.Open stores each image in a single field, rather
// than in one field per pixel. It rewinds the file to its start.
func HasImageField(file io.ReadSeeker, s *schemas.Schema) (bool, error) {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return false, err
	}
	name := s.ImageInput()
	if from, to := s.Place(name); name == "" || to > from {
		return name != "", nil
	}
	// A read error is ignored here. It is reported later, when the file is imported.
	head, _ := io.ReadAll(io.LimitReader(file, 4096))
	if text, err := gzip.NewReader(bytes.NewReader(head)); err == nil {
		head, _ = io.ReadAll(io.LimitReader(text, 4096))
	}
	_, err := file.Seek(0, io.SeekStart)
	return regexp.MustCompile(`(?i)\b` + name + `\b`).Match(head), err
}

// Embedded is a stream of rows in which image paths are replaced by the images, resized to the
// schema's size. A node can import the stream without access to the image files. The rows are
// converted as they are read.
type Embedded struct {
	*pipe
	Format  readers.Format
	done    chan struct{}
	skipped validate.Skipped
	err     error
}

// Embed starts converting a data file to an Embedded stream. Numbers in the stream always use a
// decimal point. The caller must call End.
func Embed(
	file io.Reader, name string, s *schemas.Schema, format readers.Format, how readers.CSV,
) *Embedded {
	out, in := io.Pipe()
	e := &Embedded{pipe: &pipe{PipeReader: out}, done: make(chan struct{}), Format: readers.FormatCSV}
	how.Growth = growth.New(s)
	if s.Grow {
		e.Format = readers.FormatJSONL
	}
	go func() {
		defer close(e.done)
		rows, skipped, err := format.Plain(file, name, s, how, in)
		e.skipped = skipped
		if err == nil && rows == 0 && skipped.Rows > 0 {
			err = fmt.Errorf("all rows of %s are bad; the first error is: %s", name, skipped.First[0])
		}
		e.err = err
		in.CloseWithError(err)
	}()
	return e
}

// End stops the conversion. It returns the skipped rows and any error from reading the file.
func (e *Embedded) End() (validate.Skipped, error) {
	e.Close()
	<-e.done
	// The reader of the stream stopped early. It reports its own error, so the closed pipe is not
	// reported here.
	if errors.Is(e.err, io.ErrClosedPipe) {
		return e.skipped, nil
	}
	return e.skipped, e.err
}

// WithImage replaces image paths in a list of KEY=VALUE arguments with the image data. `input` is
// the name of the model's image input. An argument is treated as an image path if its key is that
// name, or if it has no key. If `shape` is not nil, the image is resized to that shape to keep the
// request small.
func WithImage(values []string, input string, shape []int) ([]string, error) {
	values = slices.Clone(values)
	for i, text := range values {
		path, named := strings.CutPrefix(text, input+"=")
		if !named && strings.Contains(text, "=") {
			continue
		}
		image, err := imageText(path, shape)
		if err != nil {
			return nil, usererr.FileError("image", err)
		}
		values[i] = input + "=" + image
	}
	return values, nil
}

// WithResized is like WithImage, but takes the image shape as JSON text. A prediction server
// reports the shape in that form.
func WithResized(values []string, input, shape string) ([]string, error) {
	s := &schemas.Schema{Name: "s", Unit: "u", Label: "l",
		Columns: []schemas.Column{{Name: "l", Kind: schemas.Boolean}}}
	err := json.Unmarshal([]byte(shape), &s.Image)
	s.Complete()
	if err != nil || s.Validate() != nil {
		return nil, fmt.Errorf("the model's image shape %.40q is invalid", shape)
	}
	return WithImage(values, input, s.Image)
}

// imageText reads an image file and returns it as a string for a prediction request.
func imageText(path string, shape []int) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, imagefile.MaxBytes+1))
	if err != nil {
		return "", err
	}
	f, err := imagefile.Open(b)
	text := string(b)
	if err == nil && shape != nil {
		text, err = f.Resized(imagefile.SizeOf(shape))
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// DraftFolder returns the text of a schema file for a directory that has one subdirectory of images
// per class. Unless the classes are public, it withholds the rare ones.
func DraftFolder(t *cli.Terminal, path, label string, public bool) ([]byte, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	class := schemas.Column{Name: label, Kind: schemas.Category}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && IsFolder(filepath.Join(path, e.Name())) {
			class.Categories = append(class.Categories, e.Name())
		}
	}
	if len(class.Categories) < 2 {
		return nil, fmt.Errorf("%s has %d subdirectories; expected one per class, and at least "+
			"two classes",
			path, len(class.Categories))
	}
	note := "one class per subdirectory, in the same order as torchvision's ImageFolder"
	if !public && withholdClasses(t, path, &class) {
		note = "one class per subdirectory, except for the withheld ones"
	}
	w := &draftWriter{}
	w.line("name: ", filepath.Base(path), "")
	w.line("unit: ", "image", "")
	w.line("image: ", []int{224, 224, 3}, "height, width, channels; all images are resized to this")
	w.line("label: ", label, "")
	w.line("grow: ", true, "accept new classes on import; the new class names stay on the node")
	w.line("columns:", nil, "")
	if bits := imagefile.FolderDepth(os.DirFS(path)); bits != 0 {
		w.line("  - ", schemas.Column{Name: "image", Kind: schemas.Image, Bits: bits},
			fmt.Sprintf("the 16-bit images use %d bits, so %d is white", bits, imagefile.White(bits)))
	}
	w.line("  - ", class, note)
	w.line("  # - ", schemas.Column{Name: "file", Key: true},
		"uncomment this key column so that later imports add only new files")
	return w.text.Bytes(), w.err
}

// withholdClasses removes the classes of an image directory that must not leave their owner, and
// reports whether there were any.
func withholdClasses(t *cli.Terminal, path string, class *schemas.Column) bool {
	var listed, withheld []string
	for _, name := range class.Categories {
		images := 0
		// The import reports unreadable directories.
		_ = imagefile.Each(os.DirFS(filepath.Join(path, name)), func(string) error {
			images++
			return nil
		})
		if infer.MayDiscloseClass(name, images) {
			listed = append(listed, name)
		} else {
			withheld = append(withheld, name)
		}
	}
	if withheld != nil {
		schemas.SetList(&schemas.Schema{Label: class.Name}, class, listed)
		fmt.Fprintln(t.Err, "warning:", infer.DescribeWithheld(class.Name, "images", withheld))
	}
	return withheld != nil
}
