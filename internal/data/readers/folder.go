package readers

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers/parquet"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
)

// Open opens a data file to be read by Format.Read with the options c. It marks the file as trusted
// by setting c.Own. If the schema accepts image files (see Schema.ImageInput), Open also configures
// c so that rows can refer to PNG and JPEG files by path. These paths must stay within the data
// file's directory.
//
// `name` may also be a directory of Parquet files, as written by Spark or pandas. Open presents
// them as a single file, in which partition directories such as shop=a become columns.
//
// For an image schema, `name` may be a directory with one subdirectory of images per label value,
// like torchvision's ImageFolder. Open then returns a CSV listing of the images. If the schema has
// a column of kind "key", that column holds each image's path.
func (c *CSV) Open(name string, s *schemas.Schema) (io.ReadSeekCloser, error) {
	c.Own = true
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		folder, err := c.openFolder(name, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return folder, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if s.ImageInput() != "" {
		(*parse.Config)(c).SetImageDir(rootedFS(filepath.Dir(name)))
	}
	return file, nil
}

func (c *CSV) openFolder(name string, s *schemas.Schema) (io.ReadSeekCloser, error) {
	dir, wantsImages := os.DirFS(name), s.ImageInput() != ""
	if wantsImages && imagefile.AnyIn(dir) {
		(*parse.Config)(c).SetImageDir(dir)
		c.Separator, c.Encoding = ',', dialects.EncodingUTF8
		list, err := listImages(dir, s, c.Unlabelled)
		return nopCloser{bytes.NewReader(list)}, err
	}
	parts, err := parquet.OpenFolder(name)
	switch {
	case errors.Is(err, parquet.ErrNoRows) && len(s.Columns) > 0:
		c.Separator, c.Encoding = ',', dialects.EncodingUTF8
		return headerOnlyCSV(s)
	case !errors.Is(err, parquet.ErrNoParts):
		return parts, err
	case wantsImages:
		return nil, errors.New("the directory has no PNG or JPEG files in its subdirectories")
	case imagefile.AnyIn(dir):
		return nil, errors.New("the directory contains images, but the schema has no image size; add " +
			"one, such as image: [224, 224, 3]")
	}
	return nil, errors.New("the directory contains neither Parquet files nor images; pass files of " +
		"other formats one at a time")
}

// headerOnlyCSV returns a CSV file that has the schema's header and no rows.
func headerOnlyCSV(s *schemas.Schema) (io.ReadSeekCloser, error) {
	var header []string
	for _, k := range schemas.AbsentColumns(s, make([]bool, len(s.Columns))) {
		header = append(header, s.Columns[k].Name)
	}
	var text bytes.Buffer
	err := csvwriter.Verbatim(&text).WriteAll([][]string{header})
	return nopCloser{bytes.NewReader(text.Bytes())}, err
}

type nopCloser struct{ io.ReadSeeker }

func (nopCloser) Close() error { return nil }

// rootedFS is an fs.FS for a directory. It rejects paths and symbolic links that escape the
// directory.
type rootedFS string

func (dir rootedFS) Open(name string) (fs.File, error) { return os.OpenInRoot(string(dir), name) }

func (dir rootedFS) Stat(name string) (fs.FileInfo, error) {
	root, err := os.OpenRoot(string(dir))
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Stat(name)
}

// listImages returns a CSV file with one row per image in the subdirectories of dir, sorted by
// path.
func listImages(dir fs.FS, s *schemas.Schema, unlabelled bool) ([]byte, error) {
	header := []string{s.ImageInput(), s.Label}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Kind == schemas.Key:
			header = append(header, c.Name)
		case c.Owner && !unlabelled:
			return nil, fmt.Errorf("the schema needs column %s, but a directory of images has no such "+
				"column; list the images in a CSV file that includes the column", c.Name)
		}
	}
	rows := [][]string{header}
	err := imagefile.Each(dir, func(name string) error {
		class, _, inside := strings.Cut(name, "/")
		if !inside && unlabelled {
			class = ""
		} else if !inside {
			return fmt.Errorf("%s has no label; put each image in a subdirectory named after its label, "+
				"or list the images in a CSV file", name)
		}
		row := slices.Repeat([]string{name}, len(header))
		row[1], rows = class, append(rows, row)
		return nil
	})
	if err != nil {
		return nil, err
	}
	var list bytes.Buffer
	err = csvwriter.Verbatim(&list).WriteAll(rows)
	return list.Bytes(), err
}
