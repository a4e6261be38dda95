package cli

import "io"

// progressReader reports to a meter how much of a file was read. The file is a named field rather
// than an embedded one, because io.Copy would otherwise call the file's WriteTo method and bypass
// Read.
type progressReader struct {
	file  io.ReadSeeker
	meter *Meter
	size  uint64
	done  uint64
}

// WithProgress returns a reader that reports to meter how much of the file has been read. Pass a
// size of 0 for a pipe.
func WithProgress(file io.ReadSeeker, size int64, meter *Meter) io.ReadSeeker {
	return &progressReader{file: file, meter: meter, size: uint64(size)}
}

func (w *progressReader) Read(b []byte) (int, error) {
	n, err := w.file.Read(b)
	w.done += uint64(n)
	if w.size == 0 { // a pipe, whose size is unknown
		w.meter.Bytes(w.done, 0)
	} else {
		w.meter.Bytes(min(w.done, w.size), w.size)
	}
	return n, err
}

func (w *progressReader) Seek(offset int64, whence int) (int64, error) {
	at, err := w.file.Seek(offset, whence)
	w.done = uint64(max(at, 0))
	return at, err
}
