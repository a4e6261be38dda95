package parquet

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sort"
	"strings"
)

// A folder is read as one file, so that it can be hashed, and sent to a running node, like any
// other. That file has folderHead, the parts in the order of their names, their list as JSON, the
// list's length in four bytes, and folderEnd. It begins as Parquet does, so whoever refuses Parquet
// refuses it too. It ends otherwise, so no reader takes it for its last part.
const folderHead, folderEnd = "PAR1\x00DIR", "DIR1"

// entry is a part in the list.
type entry struct {
	Name string `json:"name"` // below the folder, with slashes
	Size int64  `json:"size"`
}

// ErrNoParts is the error for a folder without any Parquet file.
var ErrNoParts = errors.New("the folder has no Parquet files")

// ErrNoRows is the error for a folder whose writer has finished, and has written nothing.
var ErrNoRows = errors.New("the folder has no rows")

// Folder is a folder of Parquet parts as one file for OpenTable. It is for one goroutine, and must
// be closed.
type Folder struct {
	*io.SectionReader
	dir       string
	entries   []entry
	seen      []fs.FileInfo // of each part, when it was listed
	ends      []int64       // the place after each part
	tail      []byte
	otherFile string // the first file that is no part, and may hold rows
	done      bool   // whether the writer has left its mark of success
	empty     string // the first part without a byte

	file *os.File // the part that was read last
	open int      // its index
}

// OpenFolder lists the parts in a folder and below it. Like Spark and pyarrow, it passes over names
// that begin with a point or an underscore.
func OpenFolder(dir string) (*Folder, error) {
	f := &Folder{dir: dir}
	if err := checkAbove(dir); err != nil {
		return nil, err
	}
	switch err := f.list("."); {
	case err != nil:
		return nil, err
	case len(f.entries) == 0 && f.done && f.otherFile == "":
		return nil, ErrNoRows
	case len(f.entries) == 0:
		return nil, ErrNoParts
	case f.otherFile != "":
		return nil, fmt.Errorf("%q is not Parquet, as the other files are; "+
			"move it out of the folder, or begin its name with _", f.otherFile)
	case f.empty != "" && !f.done:
		return nil, fmt.Errorf("%q has no bytes; wait until it is written, or delete it", f.empty)
	}
	list, err := json.Marshal(f.entries)
	if err != nil {
		return nil, err
	}
	f.tail = append(binary.LittleEndian.AppendUint32(list, uint32(len(list))), folderEnd...)
	size := int64(len(folderHead))
	for _, e := range f.entries {
		size += e.Size
		f.ends = append(f.ends, size)
	}
	f.SectionReader = io.NewSectionReader(joined{f}, 0, size+int64(len(f.tail)))
	return f, nil
}

// list adds the parts below a subfolder. It follows links.
func (f *Folder) list(folder string) error {
	const deepest = 16
	if strings.Count(folder, "/") > deepest {
		return fmt.Errorf("%s lies too deep; does a link lead in a circle?", folder)
	}
	if err := checkLog(filepath.Join(f.dir, folder)); err != nil {
		return err
	}
	entries, err := os.ReadDir(filepath.Join(f.dir, folder))
	for i := 0; i < len(entries) && err == nil; i++ {
		switch name := entries[i].Name(); {
		case name == "_SUCCESS":
			f.done = true
		case name == "_temporary" && !exists(filepath.Join(f.dir, folder, "_SUCCESS")):
			err = errors.New("it has _temporary and no _SUCCESS, so its writer has not finished; " +
				"wait for it, or write the folder again")
		case name[0] == '.', name[0] == '_' && !strings.Contains(name, "="), path.Ext(name) == ".crc":
		default:
			err = f.add(path.Join(folder, name))
		}
	}
	return err
}

func (f *Folder) add(name string) error {
	info, err := os.Stat(filepath.Join(f.dir, name))
	named := slices.Contains([]string{".parquet", ".parq", ".pq"}, strings.ToLower(path.Ext(name)))
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return f.list(name)
	case info.Mode().IsRegular() && info.Size() == 0:
		if named && f.empty == "" {
			f.empty = name
		}
	case info.Mode().IsRegular() && (named || begins(filepath.Join(f.dir, name))):
		f.entries, f.seen = append(f.entries, entry{name, info.Size()}), append(f.seen, info)
	case f.otherFile == "":
		f.otherFile = name
	}
	return nil
}

// begins reports whether a file begins as Parquet does. Hive's parts have no ending.
func begins(name string) bool {
	file, err := os.Open(name)
	if err != nil {
		return true // reading it reports the error
	}
	defer file.Close()
	head := make([]byte, 8)
	n, _ := io.ReadFull(file, head)
	return Is(head[:n])
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// checkLog refuses a table whose log says which of its files count. The others hold rows that were
// deleted, replaced or never committed.
func checkLog(dir string) error {
	metadata, _ := fs.Glob(os.DirFS(dir), "metadata/*.metadata.json*")
	var kind string
	switch {
	case exists(filepath.Join(dir, "_delta_log")):
		kind = "a Delta table"
	case len(metadata) > 0:
		kind = "an Iceberg table"
	case exists(filepath.Join(dir, ".hoodie")):
		kind = "a Hudi table"
	case exists(filepath.Join(dir, "_spark_metadata")):
		kind = "the output of a Spark stream"
	default:
		return nil
	}
	return fmt.Errorf("%s is %s, whose files may hold deleted and replaced rows; "+
		"read it with its own library, and write its rows as plain Parquet", filepath.Base(dir), kind)
}

// checkAbove is checkLog for the table of which a folder is a partition, or Iceberg's folder data.
func checkAbove(dir string) error {
	dir, err := filepath.Abs(dir)
	for err == nil && (strings.Contains(filepath.Base(dir), "=") || filepath.Base(dir) == "data") {
		dir = filepath.Dir(dir)
		err = checkLog(dir)
	}
	return err
}

// Close closes the part that is open.
func (f *Folder) Close() (err error) {
	if f.file != nil {
		err, f.file = f.file.Close(), nil
	}
	return err
}

// joined reads the head, the parts and the tail of a folder.
type joined struct{ *Folder }

func (f joined) ReadAt(b []byte, at int64) (n int, err error) {
	for n < len(b) && err == nil {
		var read int
		place := at + int64(n)
		switch i := sort.Search(len(f.ends), func(i int) bool { return f.ends[i] > place }); {
		case place < int64(len(folderHead)):
			read = copy(b[n:], folderHead[place:])
		case i == len(f.ends):
			read, err = bytes.NewReader(f.tail).ReadAt(b[n:], place-f.ends[i-1])
		default:
			left := f.ends[i] - place
			read, err = f.readPart(i, b[n:][:min(int64(len(b)-n), left)], f.entries[i].Size-left)
		}
		n += read
	}
	return n, err
}

func (f *Folder) readPart(i int, b []byte, at int64) (n int, err error) {
	name := f.entries[i].Name
	if f.file == nil || f.open != i {
		_ = f.Close() // it was only read
		if f.file, err = os.Open(filepath.Join(f.dir, name)); err != nil {
			return 0, err
		}
		f.open = i
	}
	n, err = f.file.ReadAt(b, at)
	if err == nil && at+int64(n) < f.entries[i].Size {
		return n, nil
	}
	now, gone := f.file.Stat() // a part's end is read first, or last
	if gone != nil || now.Size() != f.seen[i].Size() || !now.ModTime().Equal(f.seen[i].ModTime()) ||
		errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("%q changed while it was read; wait until the folder is written", name)
	}
	return n, err
}
