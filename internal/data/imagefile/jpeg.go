package imagefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"io"
)

// Markers of JPEG (ITU T.81, table B.1).
const (
	markProgressive  = 0xc2
	markHuffman      = 0xc4
	markFirstRestart = 0xd0
	markStart        = 0xd8
	markEnd          = 0xd9
	markScan         = 0xda
	markInterval     = 0xdd
	markExif         = 0xe1 // also used for XMP
)

// maxScans limits the number of scans in a JPEG, which bounds the decoding time: a scan of a few
// bytes can require a pass over all pixels. Typical encoders write about ten scans.
const maxScans = 64

// eachSegment passes the marker and content of each JPEG segment to the callback. Like the
// image/jpeg decoder, it skips stray bytes between segments.
func eachSegment(file []byte, see func(mark byte, content []byte)) {
	for b := file[2:]; ; {
		at := bytes.IndexByte(b, 0xff)
		if at < 0 || len(b) < at+4 || b[at+1] == markEnd {
			return
		}
		mark := b[at+1]
		b = b[at+1:]
		if mark == 0 || mark == 0xff || mark >= markFirstRestart && mark < markStart {
			continue
		}
		end := min(1+max(int(binary.BigEndian.Uint16(b[1:])), 2), len(b))
		see(mark, b[3:end])
		b = b[end:]
	}
}

// readSegments records a JPEG's orientation and coding options. It returns an error if the file has
// more than maxScans scans.
func (f *File) readSegments() error {
	var scans, exif, xmp int
	eachSegment(f.bytes, func(mark byte, content []byte) {
		switch {
		case mark == markExif && has(content, 0, exifMark) && exif == 0:
			exif = orientationIn(content[len(exifMark):])
		case mark == markExif && has(content, 0, xmpMark):
			xmp = xmpOrientation(content)
		case mark == markProgressive:
			f.passes = true
		case mark == markHuffman:
			f.tables = true
		case mark == markInterval:
			f.restarts = true
		case mark == markScan:
			scans++
		}
	})
	f.orientation = cmp.Or(exif, xmp)
	if scans > maxScans {
		return fmt.Errorf("more than %d scans", maxScans)
	}
	return nil
}

// errRestarts is returned when image/jpeg fails on a progressive JPEG that has restart markers. The
// cause is a limitation of that package: in a scan of one colour component, it counts the units
// between restart markers as if the scan contained all components.
var errRestarts = errors.New("choir cannot read a progressive JPEG that has restart markers; " +
	"convert it losslessly with: jpegtran -copy all -outfile NEW FILE")

func (f *File) decodeJPEG() (image.Image, error) {
	var tables []byte
	if !f.tables { // Motion JPEG frames from webcams omit the Huffman tables
		tables = standardTables()
	}
	m, err := jpeg.Decode(io.MultiReader(bytes.NewReader(f.bytes[:2]), bytes.NewReader(tables),
		bytes.NewReader(f.bytes[2:])))
	if err != nil && f.passes && f.restarts {
		return nil, errRestarts
	}
	return m, f.damaged(err)
}

// standardTables returns a segment with the Huffman tables of ITU T.81, annex K.3. It extracts them
// from the output of jpeg.Encode, which always writes these tables.
func standardTables() (segment []byte) {
	var file bytes.Buffer
	// writing to a buffer cannot fail
	_ = jpeg.Encode(&file, image.NewRGBA(image.Rect(0, 0, 1, 1)), nil)
	eachSegment(file.Bytes(), func(mark byte, content []byte) {
		if mark == markHuffman {
			segment = binary.BigEndian.AppendUint16(append(segment, 0xff, mark), uint16(2+len(content)))
			segment = append(segment, content...)
		}
	})
	return segment
}
