package imagefile

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// AnyIn reports whether there is an image below a folder.
func AnyIn(dir fs.FS) bool {
	return Each(dir, func(string) error { return fs.SkipAll }) == fs.SkipAll
}

// Each calls do for the images below a folder, until it returns an error. It skips hidden names,
// and follows links.
func Each(dir fs.FS, do func(name string) error) error { return each(dir, ".", do) }

// endings include formats that cannot be read, so that no image is left out in silence.
var endings = strings.Fields(".png .jpg .jpeg .jpe .jfif " +
	".heic .heif .webp .avif .gif .bmp .tif .tiff .ppm .pgm .jxl .jp2 .dcm")

func each(dir fs.FS, folder string, do func(name string) error) error {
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
			err = each(dir, name, do)
		case slices.Contains(endings, strings.ToLower(path.Ext(name))):
			err = do(name)
		}
	}
	return err
}
