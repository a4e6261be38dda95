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

// A directory of Parquet files (its parts) is presented as one virtual file, so that it can be
// hashed and sent to a running node like any other file. The virtual file consists of folderHead,
// the parts sorted by name, a JSON list of the parts, the list's length in four bytes, and
// folderEnd. It starts with Parquet's magic number, so code that rejects Parquet also rejects this
// file. It ends with a different magic number, so no Parquet reader mistakes it for its last part.
const folderHead, folderEnd = "PAR1\x00DIR", "DIR1"

// entry describes one Parquet file in a Folder's JSON list of files.
type entry struct {
	Name string `json:"name"` // slash-separated path relative to the directory
	Size int64  `json:"size"`
}

// ErrNoParts is returned for a directory that contains no Parquet files.
var ErrNoParts = errors.New("the directory has no Parquet files")

// ErrNoRows is returned for a directory that has a _SUCCESS marker but no data files, which means
// that the export was empty.
var ErrNoRows = errors.New("the directory has no rows")

// Folder presents a directory of Parquet files (its parts) as a single file for OpenTable. It is
// not safe for concurrent use and must be closed.
type Folder struct {
	*io.SectionReader
	dir       string
	entries   []entry
	seen      []fs.FileInfo // the file info of each Parquet file when the directory was listed
	ends      []int64       // the end offset of each part in the virtual file
	tail      []byte
	otherFile string // first file that is not in Parquet format but might contain rows
	done      bool   // true if the directory has a _SUCCESS file, which marks a finished export
	empty     string // name of the first Parquet file of zero length

	file *os.File // the Parquet file that was read most recently
	open int      // index in entries of the Parquet file that is open
}

// OpenFolder lists the Parquet files in dir and its subdirectories. Like Spark and pyarrow, it
// skips names that start with a dot or an underscore.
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
		return nil, fmt.Errorf("%q is not a Parquet file, unlike the other files; move it out of the "+
			"directory, or prefix its name with _", f.otherFile)
	case f.empty != "" && !f.done:
		return nil, fmt.Errorf("%q is empty; wait until it has been written, or delete it", f.empty)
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

// list adds the Parquet files in a subdirectory to f, recursively. It follows symbolic links.
func (f *Folder) list(folder string) error {
	const deepest = 16
	if strings.Count(folder, "/") > deepest {
		return fmt.Errorf("%s is nested too deeply; check for a symbolic link loop", folder)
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
			err = errors.New("the directory contains _temporary but no _SUCCESS, so the export has not " +
				"finished; wait for it to finish, or export again")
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

// begins reports whether a file starts with Parquet's magic number. This is needed to recognise the
// Parquet files that Hive writes, which have no file extension.
func begins(name string) bool {
	file, err := os.Open(name)
	if err != nil {
		// The file cannot be opened. Assume that it is a Parquet file, so that the error is
		// reported later, when the file is read.
		return true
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

// checkLog rejects a directory that is in a table format such as Delta or Iceberg. In these
// formats, a transaction log determines which files are current. Reading all files would include
// rows that were deleted, replaced or never committed.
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
	return fmt.Errorf("%s is %s, whose files may contain deleted or replaced rows; read it with a "+
		"library for that format, and export the rows as plain Parquet", filepath.Base(dir), kind)
}

// checkAbove rejects a directory that lies inside a Delta, Iceberg or similar table (see checkLog).
// It checks parent directories only if dir is a partition ("name=value") or is named "data", as in
// Iceberg.
func checkAbove(dir string) error {
	dir, err := filepath.Abs(dir)
	for err == nil && (strings.Contains(filepath.Base(dir), "=") || filepath.Base(dir) == "data") {
		dir = filepath.Dir(dir)
		err = checkLog(dir)
	}
	return err
}

// Close closes the Parquet file that is currently open, if any.
func (f *Folder) Close() (err error) {
	if f.file != nil {
		err, f.file = f.file.Close(), nil
	}
	return err
}

// joined implements io.ReaderAt over the concatenation of a Folder's header, parts and trailer.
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
		// The previous file was opened read-only, so an error from closing it loses no data.
		_ = f.Close()
		if f.file, err = os.Open(filepath.Join(f.dir, name)); err != nil {
			return 0, err
		}
		f.open = i
	}
	n, err = f.file.ReadAt(b, at)
	if err == nil && at+int64(n) < f.entries[i].Size {
		return n, nil
	}
	// This read reached the end of the file or failed. Check that the file has not changed since
	// the directory was listed. Callers read the end of a file either first or last, so this check
	// runs at the start or at the end of reading.
	now, gone := f.file.Stat()
	if gone != nil || now.Size() != f.seen[i].Size() || !now.ModTime().Equal(f.seen[i].ModTime()) ||
		errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("%q changed while it was being read; wait until the export has finished",
			name)
	}
	return n, err
}
