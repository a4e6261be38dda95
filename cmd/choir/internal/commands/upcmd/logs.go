package upcmd

import (
	"log/slog"
	"os"
	"sync"

	"choir.example/cmd/choir/internal/daemon"
	"choir.example/internal/platform/osfile"
)

// maxLogBytes is the size at which a log file is rotated. Only one old file is kept.
const maxLogBytes = 16 << 20

// openLog opens the log of the coordinator or a node. The file is closed after all components have
// stopped.
func (d *deployment) openLog(name string, keys daemon.LogKeys) (*slog.Logger, error) {
	return d.supervisor.openLog(d.folder.Path("logs", name+".log"), keys)
}

func (p *supervisor) openLog(path string, keys daemon.LogKeys) (*slog.Logger, error) {
	file := &logFile{path: path, limit: maxLogBytes}
	if err := file.open(); err != nil {
		return nil, err
	}
	p.closeOnExit(file)
	log, _, err := keys.Start(file)
	return log, err
}

// logFile appends to a file, and renames it to NAME.old when it reaches the size limit.
type logFile struct {
	path  string
	limit int64 // in bytes

	mu   sync.Mutex // guards file
	file *os.File
}

func (l *logFile) open() (err error) {
	l.file, err = osfile.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND)
	return err
}

func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if info, err := l.file.Stat(); l.file == nil || err == nil && info.Size() >= l.limit {
		_ = l.file.Close() // Windows cannot rename an open file
		// If the rename fails, the file is still too large, so the next write tries again.
		_ = osfile.Rename(l.path, l.path+".old")
		if err := l.open(); err != nil {
			return 0, err
		}
	}
	return l.file.Write(line)
}

func (l *logFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.file.Close()
}
