package parse

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// maxImageRow is the maximum size in bytes of a row that may contain a base64-encoded image.
const maxImageRow = 8 << 20

// rowLimit returns the maximum size in bytes of a line in a file with the schema s, which may be
// nil.
func rowLimit(s *schemas.Schema) int {
	if s != nil && s.Image != nil {
		return maxImageRow
	}
	return maxRow
}

// setImage loads a row's image from a field, which holds either a base64-encoded image file or the
// file's path.
func (f *rowReader) setImage(row schemas.Row, text string) error {
	config := &f.fields.config
	file, err := imagefile.OpenText(text)
	const longestPath = 4096
	named := errors.Is(err, imagefile.ErrFormat) && len(text) <= longestPath
	switch {
	case named && config.images != nil:
		file, err = openImage(config.images, strings.TrimSpace(text))
	case named:
		err = fmt.Errorf("%w; image paths can only be used in a data file that is read from disk", err)
	}
	if err == nil {
		err = file.Fits(imagefile.SizeOf(f.schema.Image), config.room().Bytes())
	}
	if err == nil {
		err = schemas.SetImage(f.schema, row, file)
	}
	if err == nil {
		err = f.noteDepth(file)
	}
	if err != nil && named {
		err = fmt.Errorf("%.200q: %w", text, err)
	}
	return f.columnError(f.schema.ImageInput(), err)
}

// maxDarkDepth is the largest depth of which the upper 8 of 16 bits leave a nearly black image.
const maxDarkDepth = 12

// noteDepth tracks the depth of the 16-bit images that a schema reduces to 8 bits.
func (f *rowReader) noteDepth(file *imagefile.File) error {
	if !file.Has16Bits() || f.fields.imageDepth > maxDarkDepth || schemas.ImageBits(f.schema) > 8 ||
		f.fields.config.scoring != nil {
		return nil
	}
	samples, err := file.Decode16(imagefile.SizeOf(f.schema.Image))
	if err == nil {
		f.fields.imageDepth = max(f.fields.imageDepth, imagefile.Depth(slices.Max(samples)))
	}
	return err
}

// checkDepth rejects a file whose 16-bit images have all lost most of their bits.
func (f *rowReader) checkDepth() []validate.Warning {
	depth := f.fields.imageDepth
	if depth == 0 || depth > maxDarkDepth {
		return nil
	}
	return []validate.Warning{{Kind: validate.Scale, Level: validate.Certain,
		Message: fmt.Sprintf("the 16-bit images use only their lower %d bits, but the schema keeps the "+
			"upper 8, which makes them nearly black", depth),
		Hint: fmt.Sprintf("use a new table whose schema has the column {name: %s, kind: image, bits: %d}",
			f.schema.ImageInput(), depth)}}
}

// openImage opens the image file at a relative path, which may use Windows backslashes.
func openImage(dir fs.FS, name string) (*imagefile.File, error) {
	if name = path.Clean(strings.ReplaceAll(name, `\`, "/")); !fs.ValidPath(name) {
		return nil, errors.New("expected a relative path within the data file's directory")
	}
	info, err := fs.Stat(dir, name)
	if err != nil {
		return nil, withoutPath(err)
	}
	if !info.Mode().IsRegular() { // opening a special file, such as a named pipe, could block
		return nil, errors.New("not a regular file")
	}
	file, err := dir.Open(name)
	if err != nil {
		return nil, withoutPath(err)
	}
	defer file.Close()
	b := make([]byte, min(info.Size(), imagefile.MaxBytes+1))
	if _, err := io.ReadFull(file, b); err != nil {
		return nil, withoutPath(err)
	}
	return imagefile.Open(b)
}

func withoutPath(err error) error {
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		return at.Err
	}
	return err
}

// imageMember parses the JSON value that holds a row's whole image.
func (f *LineReader) imageMember(v any, row schemas.Row, given []bool) error {
	for k := range given {
		if schemas.FillsPixel(f.schema, k) {
			if given[k] {
				return fmt.Errorf("key %q appears twice, or together with keys for individual pixels",
					f.schema.ImageInput())
			}
			given[k] = true
		}
	}
	text, _ := v.(string)
	return f.setImage(row, text)
}
