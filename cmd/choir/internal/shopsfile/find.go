package shopsfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/imagefile"
	"choir.example/internal/usererr"
)

// The extensions of files that hold rows, and of those that do only if a folder has no others.
var (
	tableExtensions    = []string{".csv", ".tsv", ".tab", ".jsonl", ".ndjson", ".parquet", ".xlsx"}
	fallbackExtensions = []string{".txt", ".json"}
)

var (
	// nonDataName matches hidden files, the lock files of spreadsheets, and notes.
	nonDataName = regexp.MustCompile(`(?i)^([._]|~\$|(readme|license|licence)(\.|$))`)
	// partName matches what Spark, Arrow, DuckDB and Dask call the parts of one table.
	partName = regexp.MustCompile(`(?i)^((part|data|chunk|batch)?[-_.]?\d+([-_.]|$)|[0-9a-f-]{32})`)
)

// datasetMarkers are what programs leave in a folder that they have written as one table.
var datasetMarkers = []string{"_SUCCESS", "_metadata", "_delta_log"}

// extension returns that of a file in lower case, also if .gz follows it.
func extension(path string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".gz"))
}

// Find returns a named shop for each file, and for each file of rows in a folder. A folder of
// Parquet parts is one shop. With oneTable, so is every folder of Parquet files. Find also returns
// the files that it has left out of folders, unless they are plainly no data.
func Find(paths []string, oneTable bool) (shops []Shop, skipped []string, err error) {
	var files []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, nil, usererr.FileError("data", err)
		}
		if !info.IsDir() {
			files = append(files, path)
			continue
		}
		in, others, err := findInFolder(path, oneTable)
		if err != nil {
			return nil, nil, err
		}
		files, skipped = append(files, in...), append(skipped, others...)
	}
	return nameShops(files), skipped, checkDuplicates(files)
}

// findInFolder returns the files of rows in a folder, or if it has none, in its subfolders.
func findInFolder(dir string, oneTable bool) (files, skipped []string, err error) {
	if isParquetDataset(dir, oneTable) {
		return []string{dir}, nil, nil
	}
	all, folders, err := listFolder(dir)
	if err != nil {
		return nil, nil, err
	}
	files, skipped = selectTables(all)
	if files != nil {
		return files, append(skipped, folders...), nil
	}
	for _, folder := range folders {
		if isParquetDataset(folder, false) {
			files = append(files, folder)
			continue
		}
		if all, _, err = listFolder(folder); err != nil {
			return nil, nil, err
		}
		in, others := selectTables(all)
		files, skipped = append(files, in...), append(skipped, others...)
	}
	switch {
	case files != nil:
		return files, skipped, nil
	case imagefile.AnyIn(os.DirFS(dir)):
		return []string{dir}, nil, nil
	}
	return nil, nil, usererr.WithHint(fmt.Errorf("%s has no file of rows", dir),
		"a folder counts its files that end in "+strings.Join(tableExtensions, ", ")+
			"; name others one by one")
}

// listFolder returns the files and subfolders that may hold data. What choir has written holds
// none.
func listFolder(dir string) (files, folders []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, usererr.FileError("data", err)
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path) // it follows links
		switch {
		case nonDataName.MatchString(entry.Name()):
		case slices.Contains([]string{Name, Schema, Job, "report.html"}, entry.Name()):
		case err != nil || !info.IsDir():
			files = append(files, path)
		case !cli.Exists(filepath.Join(path, Schema)) || !cli.Exists(filepath.Join(path, Job)):
			folders = append(folders, path)
		}
	}
	return files, folders, nil
}

// selectTables divides files into those that hold rows, and the others.
func selectTables(all []string) (files, skipped []string) {
	for _, extensions := range [][]string{tableExtensions, fallbackExtensions} {
		files, skipped = nil, nil
		for _, path := range all {
			if slices.Contains(extensions, extension(path)) {
				files = append(files, path)
			} else {
				skipped = append(skipped, path)
			}
		}
		if files != nil {
			break
		}
	}
	return files, skipped
}

// isParquetDataset reports whether a folder is one table of Parquet parts: its writer has marked
// it, its subfolders are partitions such as shop=a, or its files are numbered. With anyNames it is
// enough that it has Parquet files and no other tables.
func isParquetDataset(dir string, anyNames bool) bool {
	marked, numbered, parts, others := false, true, false, false
	// whoever reads the folder reports its errors
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return nil
		}
		name, top := entry.Name(), !strings.Contains(path, "/")
		ext := extension(name)
		switch {
		case nonDataName.MatchString(name):
			marked = marked || top && slices.Contains(datasetMarkers, name)
			if entry.IsDir() {
				return fs.SkipDir
			}
		case entry.IsDir():
			marked = marked || top && strings.Contains(name, "=")
		case ext == ".parquet", ext == ".parq", ext == ".pq", ext == "" && partName.MatchString(name):
			parts, numbered = true, numbered && partName.MatchString(name)
		case slices.Contains(tableExtensions, ext):
			others = true
		}
		return nil
	})
	return !others && (marked || parts && (numbered || anyNames))
}
