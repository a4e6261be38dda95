package data

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Open opens a file of rows for Format.Read with c. If the schema has an ImageInput, Open changes c
// so that the file can name PNG and JPEG files by paths, which may not leave its folder.
//
// For such a schema, name may also be a folder with a subfolder of images for each value of the
// label, like torchvision's ImageFolder. Open then returns CSV that lists them. A column that is
// only a key gets each image's path.
func (c *CSV) Open(name string, s *Schema) (io.ReadSeekCloser, error) {
	info, err := os.Stat(name)
	switch {
	case err == nil && info.IsDir() && s.ImageInput() == "":
		return nil, fmt.Errorf("%s is a directory; for a folder of images, the schema needs "+
			"their size, such as image: [224, 224, 3]", name)
	case err == nil && info.IsDir():
		c.images, c.Separator, c.Encoding = os.DirFS(name), ',', EncodingUTF8
		list, err := listImages(c.images, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return listing{bytes.NewReader(list)}, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if s.ImageInput() != "" {
		c.images = within(filepath.Dir(name))
	}
	return file, nil
}

type listing struct{ io.ReadSeeker }

func (listing) Close() error { return nil }

// within is the files in a folder. No link leads out of it.
type within string

func (dir within) Open(name string) (fs.File, error) { return os.OpenInRoot(string(dir), name) }

func (dir within) Stat(name string) (fs.FileInfo, error) {
	root, err := os.OpenRoot(string(dir))
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Stat(name)
}

// listImages returns CSV with a row for each image in the subfolders, in the order of their names.
func listImages(dir fs.FS, s *Schema) ([]byte, error) {
	header := []string{s.ImageInput(), s.Label}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Kind == Key:
			header = append(header, c.Name)
		case c.Owner:
			return nil, fmt.Errorf("a folder has no column %s; list the images in a CSV file", c.Name)
		}
	}
	rows := [][]string{header}
	err := eachImage(dir, ".", func(name string) error {
		class, _, inside := strings.Cut(name, "/")
		if !inside {
			return fmt.Errorf("%s has no label; put each image into a subfolder that is named after its "+
				"label, or list the images in a CSV file", name)
		}
		row := slices.Repeat([]string{name}, len(header))
		row[1], rows = class, append(rows, row)
		return nil
	})
	if err == nil && len(rows) == 1 {
		err = errors.New("there are no PNG or JPEG files in its subfolders")
	}
	if err != nil {
		return nil, err
	}
	var list bytes.Buffer
	err = csv.NewWriter(&list).WriteAll(rows)
	return list.Bytes(), err
}

// imageEndings include formats that cannot be read, so that no image is left out in silence.
var imageEndings = strings.Fields(".png .jpg .jpeg .jpe .jfif " +
	".heic .heif .webp .avif .gif .bmp .tif .tiff .ppm .pgm .jxl .jp2 .dcm")

// eachImage calls do for the images below a folder. It skips hidden names, and follows links.
func eachImage(dir fs.FS, folder string, do func(name string) error) error {
	const deepest = 16
	if strings.Count(folder, "/") > deepest {
		return fmt.Errorf("%s lies too deep; does a link lead in a circle?", folder)
	}
	entries, err := fs.ReadDir(dir, folder)
	for i := 0; i < len(entries) && err == nil; i++ {
		e := entries[i]
		name, isDir := path.Join(folder, e.Name()), e.IsDir()
		if e.Type()&fs.ModeSymlink != 0 {
			info, err := fs.Stat(dir, name)
			isDir = err == nil && info.IsDir()
		}
		switch {
		case strings.HasPrefix(e.Name(), "."):
		case isDir:
			err = eachImage(dir, name, do)
		case slices.Contains(imageEndings, strings.ToLower(path.Ext(name))):
			err = do(name)
		}
	}
	return err
}
