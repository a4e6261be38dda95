package readers

import (
	"bytes"
	"encoding/csv"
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
)

// Open opens a file of rows for Format.Read with c, and marks it as Own. If the schema has an
// ImageInput, Open changes c so that the file can name PNG and JPEG files by paths, which may not
// leave its folder.
//
// name may also be a folder of Parquet files, as Spark and pandas write it. Open returns them as
// one file, in which subfolders such as shop=a give columns.
//
// For a schema of images, name may be a folder with a subfolder of images for each value of the
// label, like torchvision's ImageFolder. Open then returns CSV that lists them. A column that is
// only a key gets each image's path.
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
		return nil, errors.New("there are no PNG or JPEG files in its subfolders")
	case imagefile.AnyIn(dir):
		return nil, errors.New("it is a folder of images, and the schema needs their size, " +
			"such as image: [224, 224, 3]")
	}
	return nil, errors.New("the folder has neither Parquet files nor images; " +
		"give other files one by one")
}

// headerOnlyCSV returns CSV without rows.
func headerOnlyCSV(s *schemas.Schema) (io.ReadSeekCloser, error) {
	var header []string
	for _, k := range schemas.AbsentColumns(s, make([]bool, len(s.Columns))) {
		header = append(header, s.Columns[k].Name)
	}
	var text bytes.Buffer
	err := csv.NewWriter(&text).WriteAll([][]string{header})
	return nopCloser{bytes.NewReader(text.Bytes())}, err
}

type nopCloser struct{ io.ReadSeeker }

func (nopCloser) Close() error { return nil }

// rootedFS is the files in a folder. No link leads out of it.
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

// listImages returns CSV with a row for each image in the subfolders, in the order of their names.
func listImages(dir fs.FS, s *schemas.Schema, unlabelled bool) ([]byte, error) {
	header := []string{s.ImageInput(), s.Label}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Kind == schemas.Key:
			header = append(header, c.Name)
		case c.Owner && !unlabelled:
			return nil, fmt.Errorf("a folder has no column %s; list the images in a CSV file", c.Name)
		}
	}
	rows := [][]string{header}
	err := imagefile.Each(dir, func(name string) error {
		class, _, inside := strings.Cut(name, "/")
		if !inside && unlabelled {
			class = ""
		} else if !inside {
			return fmt.Errorf("%s has no label; put each image into a subfolder that is named after its "+
				"label, or list the images in a CSV file", name)
		}
		row := slices.Repeat([]string{name}, len(header))
		row[1], rows = class, append(rows, row)
		return nil
	})
	if err != nil {
		return nil, err
	}
	var list bytes.Buffer
	err = csv.NewWriter(&list).WriteAll(rows)
	return list.Bytes(), err
}
