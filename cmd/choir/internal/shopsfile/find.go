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

// File name extensions of data files. Files that match fallbackExtensions are used only if no file
// in the directory matches tableExtensions.
var (
	tableExtensions    = []string{".csv", ".tsv", ".tab", ".jsonl", ".ndjson", ".parquet", ".xlsx"}
	fallbackExtensions = []string{".txt", ".json"}
)

var (
	// nonDataName matches hidden files, spreadsheet lock files, and README and licence files.
	nonDataName = regexp.MustCompile(`(?i)^([._]|~\$|(readme|license|licence)(\.|$))`)
	// partName matches the names that Spark, Arrow, DuckDB and Dask give to the part files of a
	// table.
	partName = regexp.MustCompile(`(?i)^((part|data|chunk|batch)?[-_.]?\d+([-_.]|$)|[0-9a-f-]{32})`)
)

// datasetMarkers are the marker files that tools write into a directory that holds a single table.
var datasetMarkers = []string{"_SUCCESS", "_metadata", "_delta_log"}

// extension returns a file's extension in lower case, ignoring a trailing .gz.
func extension(path string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".gz"))
}

// Find returns one shop for each data file. Each path is either a data file or a directory of such
// files. A directory of Parquet part files counts as a single data file. If oneTable is true, any
// directory of Parquet files counts as one, whatever the files are named. Find also returns the
// skipped files, except those that are clearly not data.
func Find(paths []string, oneTable bool) (shops []Shop, skipped []string, err error) {
	var files []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, nil, usererr.FileError("data", err)
		}
		// The files are read several times, and again by choir up.
		if info.Mode()&fs.ModeNamedPipe != 0 {
			return nil, nil, usererr.PipeError("data", "the pipe "+path)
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

// findInFolder returns the data files in a directory or, if there are none, in its subdirectories.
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
	return nil, nil, usererr.WithHint(fmt.Errorf("%s contains no data files", dir),
		"choir looks for files that end in "+strings.Join(tableExtensions, ", ")+
			"; pass other files individually")
}

// listFolder returns the files and subdirectories of dir that may hold data. It skips choir's own
// output.
func listFolder(dir string) (files, folders []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, usererr.FileError("data", err)
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path) // Stat follows symbolic links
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

// selectTables separates data files from other files by their extension.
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

// isParquetDataset reports whether a directory holds a single table that is split into Parquet
// files. The directory must have Parquet files, and no data files in other formats. Unless anyNames
// is true, it must also have one of these:
//
//   - a marker file, such as _SUCCESS;
//   - partition subdirectories, such as "shop=a";
//   - numbered part files.
func isParquetDataset(dir string, anyNames bool) bool {
	marked, numbered, parts, others := false, true, false, false
	// Errors are reported later, when the directory is read.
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
