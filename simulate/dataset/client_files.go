package dataset

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers/arrays"
)

// byFile is the value of DataSettings.By that makes each file of a directory one client.
const byFile = "file"

var tableExtension = regexp.MustCompile(`(?i)\.(csv|tsv|jsonl|xlsx|parquet)(\.gz)?$`)

var testWord = regexp.MustCompile(
	`(?i)(^|[^a-z])(test(ing)?|e?val|valid(ation)?|h[eo]ld_?out)(s|set|data)?($|[^a-z])`)

// checkTrainingFiles keeps a file such as mnist_test.npz from being trained on as a client.
func checkTrainingFiles(files []arrays.File) error {
	for _, f := range files {
		if testWord.MatchString(f.Client) {
			return fmt.Errorf("%s is named like test or validation data, but each file of the directory "+
				"is a client's training data; move it out and set data.test, or rename it", f.Path)
		}
	}
	return nil
}

// clientFiles returns the tables in a directory that has one for each client. It returns a single
// entry without a client if path is read as one table. By default, that includes a directory of
// Parquet files, which is how Spark writes a table.
func (o *rowReader) clientFiles(path string) (files []arrays.File) {
	entries, _ := os.ReadDir(path) // the table's reader reports errors
	for _, e := range entries {
		if name := e.Name(); !e.IsDir() && !arrays.IsHidden(name) && tableExtension.MatchString(name) {
			files = append(files, arrays.File{Path: filepath.Join(path, name),
				Client: tableExtension.ReplaceAllString(name, "")})
		}
	}
	isParquet := func(f arrays.File) bool { return filepath.Ext(f.Path) == ".parquet" }
	if files == nil || o.schema.ImageInput() != "" && imagefile.AnyIn(os.DirFS(path)) ||
		slices.ContainsFunc(files, isParquet) && (o.by != byFile || o.hasOwnerColumn(path)) {
		return []arrays.File{{Path: path}}
	}
	slices.SortFunc(files, func(a, b arrays.File) int { return arrays.CompareNames(a.Path, b.Path) })
	return files
}

func (o *rowReader) hasOwnerColumn(path string) bool {
	_, _, err := o.owners(path, o.by, nil, nil)
	return err == nil
}

// readTables adds the rows of the setting `key`, which is "path" or "test", to r.
func (o *rowReader) readTables(l *Loader, key, path string, r *rowsWithOwners) error {
	if arrays.IsNPZ(path) {
		return setting.Errorf("schema", " does not apply to .npz files; remove it")
	}
	if err := arrays.CheckFormat(path); err != nil {
		return setting.In(key, err)
	}
	into, files := &r.all, o.clientFiles(path)
	if key == "test" {
		into = &r.test
	} else if err := checkTrainingFiles(files); err != nil {
		return setting.In(key, err)
	}
	defer func() { o.client = "" }()
	for _, f := range files {
		if f.Client != "" && o.by == "" && key == "path" {
			o.by, r.natural = byFile, byFile
		}
		if o.by == byFile {
			o.client = f.Client
		}
		rows, lines, err := o.readMature(l, key, f.Path)
		if err != nil {
			return err
		}
		if *into == nil {
			*into = rows // not nil, even if the file is empty
		} else {
			*into = append(*into, rows...)
		}
		if o.by == "" {
			continue
		}
		owners, names, err := o.owners(f.Path, o.by, lines, r.names)
		if err == nil {
			r.owners, r.names = append(r.owners, owners...), names
		} else if key == "path" { // a test file need not have the owner column
			return err
		}
	}
	return nil
}
