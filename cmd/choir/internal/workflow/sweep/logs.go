package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

const logSuffix = ".log"

// logFiles stores the output of a run's external processes, with one file for each process.
type logFiles struct {
	dir   *runDir
	files []*logFile
}

// writer implements simulate.RunConfig.Output.
func (l *logFiles) writer(name string) io.Writer {
	f := &logFile{path: l.dir.file(name + logSuffix)}
	l.files = append(l.files, f)
	return f
}

// close closes the files, and reports any failed write. The processes must have ended.
func (l *logFiles) close() (err error) {
	for _, f := range l.files {
		err = cmp.Or(err, f.close())
	}
	if err != nil {
		return fmt.Errorf("save a program's output: %w", err)
	}
	return nil
}

// logFile appends to a file without buffering. The first write creates the file. Only its owner can
// read it, because a program may print rows or secrets.
type logFile struct {
	path string
	file *os.File
	err  error // the first error
}

func (f *logFile) Write(b []byte) (n int, _ error) {
	if f.file == nil && f.err == nil {
		f.file, f.err = os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	}
	if f.err == nil {
		n, f.err = f.file.Write(b)
	}
	return n, f.err
}

func (f *logFile) close() error {
	if f.file == nil {
		return f.err
	}
	return errors.Join(f.err, f.file.Close())
}

// logs returns the names of the run's log files.
func (d *runDir) logs() []string {
	names, _ := fs.Glob(os.DirFS(d.path), "*"+logSuffix) // fails only for a malformed pattern
	return names
}

// copyLogs appends another run's log files to those of this run.
func (d *runDir) copyLogs(from *runDir) error {
	for _, name := range from.logs() {
		in, err := os.Open(from.file(name))
		if err != nil {
			return err
		}
		out := &logFile{path: d.file(name)}
		_, err = io.Copy(out, in)
		if err := cmp.Or(err, out.close(), in.Close()); err != nil {
			return err
		}
	}
	return nil
}
