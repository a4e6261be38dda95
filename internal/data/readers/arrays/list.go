package arrays

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const schemaHint = "for a table, set data.schema to a schema from choir data schema --draft FILE"

// File is a file of a data set.
type File struct {
	Path   string
	Client string // the client that owns the file; empty for a shard or a single file
	Shards int    // number of files in the split according to the file's name; 0 if unknown
}

// splitName matches the name of a split, or of one of its shards on the Hugging Face hub.
var splitName = regexp.MustCompile(`^(train|test|val|valid|validation)$|^(\w+)-\d+-of-(\d+)`)

// List returns the training and test files at path, which is a file or a directory. A file belongs
// to the split that its name or its subdirectory names, and by default to the training split. Other
// splits are unused. A file that is not named after a split belongs to one client.
func List(path string) (train, test []File, unused []string, err error) {
	paths, err := findFiles(path)
	if err != nil {
		return nil, nil, nil, err
	}
	if paths[0] == path {
		return []File{{Path: path}}, nil, nil, nil
	}
	splits := map[string][]File{}
	for _, p := range paths {
		f := File{Path: p, Client: strings.TrimSuffix(filepath.Base(p), filepath.Ext(p))}
		split, dir := "train", filepath.Dir(p)
		if m := splitName.FindStringSubmatch(f.Client); m != nil {
			split, f.Client = m[1]+m[2], ""
			f.Shards, _ = strconv.Atoi(m[3])
		} else if dir != filepath.Clean(path) && splitName.MatchString(filepath.Base(dir)) {
			split = filepath.Base(dir)
		}
		if have := splits[split]; have != nil &&
			(filepath.Dir(have[0].Path) != dir || (have[0].Client == "") != (f.Client == "")) {
			return nil, nil, nil, fmt.Errorf("%s and %s seem to belong to different data sets; use a "+
				"directory with the files of one, as shown in %s", have[0].Path, p, Guide)
		}
		splits[split] = append(splits[split], f)
	}
	if len(splits) == 1 {
		for _, only := range splits {
			return only, nil, nil, nil
		}
	}
	if splits["train"] == nil && splits["test"] == nil {
		return nil, nil, nil, fmt.Errorf("%s has no split named train or test; see %s", path, Guide)
	}
	train, test = splits["train"], splits["test"]
	delete(splits, "train")
	delete(splits, "test")
	return train, test, slices.Sorted(maps.Keys(splits)), nil
}

// findFiles returns the .npz and Parquet files at or below path. There is at least one.
func findFiles(path string) (paths []string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	var foreign error
	add := func(p string) {
		if IsNPZ(p) || strings.EqualFold(filepath.Ext(p), ".parquet") {
			paths = append(paths, p)
		} else if foreign == nil && paths == nil {
			foreign = CheckFormat(p)
		}
	}
	if !info.IsDir() {
		add(path)
	} else {
		err = fs.WalkDir(os.DirFS(path), ".", func(p string, d fs.DirEntry, err error) error {
			switch {
			case err != nil || p == ".":
			case IsHidden(d.Name()) && d.IsDir():
				return fs.SkipDir
			case !IsHidden(d.Name()) && !d.IsDir():
				add(filepath.Join(path, p))
			}
			return err
		})
	}
	if err == nil && paths == nil {
		err = cmp.Or(foreign, fmt.Errorf("%s has no .npz or Parquet data (see %s); %s", path, Guide,
			schemaHint))
	}
	slices.SortFunc(paths, CompareNames)
	return paths, err
}

// IsHidden reports whether readers of a directory skip a file name, as Spark and pyarrow do.
func IsHidden(name string) bool { return name[0] == '.' || name[0] == '_' }

// CompareNames sorts names by length and then alphabetically, so that c2 precedes c10.
func CompareNames(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
