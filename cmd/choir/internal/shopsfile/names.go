package shopsfile

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/present/names"
)

// ModelName returns the name that choir try gives to the job, the model and the table for a label
// column.
func ModelName(label string) string {
	return cmp.Or(names.ID(label), "model")
}

// nameShops returns one shop for each file, and gives each shop a unique name. It uses the first of
// these names that is unique:
//
//   - the file's name without extensions
//   - that name, prefixed with the name of the file's directory
//   - the file's name with extensions
//   - a numbered name
func nameShops(files []string) []Shop {
	namers := []func(path string) string{
		stem,
		func(path string) string { return folderOf(path) + "-" + stem(path) },
		filepath.Base,
	}
	shops := make([]Shop, len(files))
	for _, namer := range namers {
		ids, count := make([]string, len(files)), map[string]int{}
		for i, file := range files {
			if shops[i].Name == "" {
				ids[i] = names.ID(namer(file))
				count[ids[i]]++
			}
		}
		for i, name := range ids {
			own := names.ID(stem(files[i]))
			if own != "" && count[name] == 1 && !nameTaken(shops, name) {
				shops[i].Name = name
			}
		}
	}
	for i, file := range files {
		shops[i].File = file
	}
	return numberUnnamed(shops)
}

// numberUnnamed gives each unnamed shop a name of the form shop-N, based on its position.
func numberUnnamed(shops []Shop) []Shop {
	for i := range shops {
		for n := i + 1; shops[i].Name == ""; n++ {
			if name := fmt.Sprint("shop-", n); !nameTaken(shops, name) {
				shops[i].Name = name
			}
		}
	}
	return shops
}

func nameTaken(shops []Shop, name string) bool {
	return slices.ContainsFunc(shops, func(s Shop) bool { return s.Name == name })
}

// stem returns a file's name without its extensions, such as .csv.gz.
func stem(path string) string {
	name := filepath.Base(path)
	for range 2 {
		ext := strings.ToLower(filepath.Ext(name))
		if ext == ".gz" || slices.Contains(tableExtensions, ext) ||
			slices.Contains(fallbackExtensions, ext) {
			name = name[:len(name)-len(ext)]
		}
	}
	return name
}

func folderOf(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	return filepath.Base(filepath.Dir(path))
}
