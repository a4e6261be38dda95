package imagefile

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// AnyIn reports whether dir or any of its subdirectories contains an image file.
func AnyIn(dir fs.FS) bool {
	return Each(dir, func(string) error { return fs.SkipAll }) == fs.SkipAll
}

// Each calls do for every image file in dir and its subdirectories, and stops at the first error.
// It skips hidden files and directories, and follows symbolic links.
func Each(dir fs.FS, do func(name string) error) error { return each(dir, ".", do) }

// endings lists the extensions of image files. It includes unsupported formats, so that such images
// are reported instead of silently skipped.
var endings = strings.Fields(".png .jpg .jpeg .jpe .jfif " +
	".heic .heif .webp .avif .gif .bmp .tif .tiff .ppm .pgm .jxl .jp2 .dcm")

func each(dir fs.FS, folder string, do func(name string) error) error {
	const deepest = 16
	if strings.Count(folder, "/") > deepest {
		return fmt.Errorf("%s is nested too deeply; check for a symbolic link loop", folder)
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
