package cli

import "io"

// watchedFile reports to a meter how much of a file was read. The file is not embedded, because
// io.Copy would then use its WriteTo and bypass Read.
type watchedFile struct {
	file  io.ReadSeeker
	shown *Meter
	size  uint64
	done  uint64
}

// WatchFile returns a reader that shows on a meter how much of the file was read. The size of a
// pipe is 0.
func WatchFile(file io.ReadSeeker, size int64, shown *Meter) io.ReadSeeker {
	return &watchedFile{file: file, shown: shown, size: uint64(size)}
}

func (w *watchedFile) Read(b []byte) (int, error) {
	n, err := w.file.Read(b)
	w.done += uint64(n)
	if w.size == 0 { // a pipe
		w.shown.Bytes(w.done, 0)
	} else {
		w.shown.Bytes(min(w.done, w.size), w.size)
	}
	return n, err
}

func (w *watchedFile) Seek(offset int64, whence int) (int64, error) {
	at, err := w.file.Seek(offset, whence)
	w.done = uint64(max(at, 0))
	return at, err
}
