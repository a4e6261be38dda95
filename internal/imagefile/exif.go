package imagefile

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// Markers of JPEG (ITU T.81, table B.1).
const (
	markProgressive  = 0xc2
	markFirstRestart = 0xd0
	markStart        = 0xd8
	markEnd          = 0xd9
	markScan         = 0xda
	markExif         = 0xe1
)

// maxScans bounds the time of decoding: a scan of a few bytes can cost a pass over all pixels.
// Encoders write about ten.
const maxScans = 64

// readSegments finds the orientation of a JPEG, and counts its scans. Like the decoder, it skips
// what is no marker.
func (f *File) readSegments() error {
	for b, scans := f.bytes[2:], 0; ; {
		at := bytes.IndexByte(b, 0xff)
		if at < 0 || len(b) < at+4 || b[at+1] == markEnd {
			return nil
		}
		mark := b[at+1]
		b = b[at+1:]
		if mark == 0 || mark == 0xff || mark >= markFirstRestart && mark < markStart {
			continue
		}
		end := min(1+max(int(binary.BigEndian.Uint16(b[1:])), 2), len(b))
		switch exif, isExif := bytes.CutPrefix(b[3:end], []byte("Exif\x00\x00")); {
		case mark == markExif && isExif && f.orientation == 0:
			f.orientation = orientationIn(exif)
		case mark == markProgressive:
			f.passes = true
		case mark == markScan:
			if scans++; scans > maxScans {
				return fmt.Errorf("more than %d scans", maxScans)
			}
		}
		b = b[end:]
	}
}

// orientationIn returns the orientation in the first directory of EXIF data. It is 0 if there is
// none, or if the data are damaged: viewers show such an image as it is stored.
func orientationIn(tiff []byte) int {
	const tag, short, entry = 0x0112, 3, 12
	var order binary.ByteOrder = binary.BigEndian
	if has(tiff, 0, "II") {
		order = binary.LittleEndian
	}
	if len(tiff) < 8 || uint64(order.Uint32(tiff[4:]))+2 > uint64(len(tiff)) {
		return 0
	}
	b := tiff[order.Uint32(tiff[4:]):]
	n, b := order.Uint16(b), b[2:]
	for ; n > 0 && len(b) >= entry; n, b = n-1, b[entry:] {
		if o := order.Uint16(b[8:]); order.Uint16(b) == tag && order.Uint16(b[2:]) == short && o <= 8 {
			return int(o)
		}
	}
	return 0
}

// firstTransposed is the first orientation whose stored lines are the columns of the image.
const firstTransposed = 5

// upright turns and mirrors stored pixels into an image of the given size.
func upright(stored []byte, to Size, orientation int) []byte {
	if orientation <= 1 {
		return stored
	}
	c := to.Channels
	right, down, first := c, to.Width*c, 0 // steps in stored, and the place of the top left pixel
	if orientation >= firstTransposed {
		right, down = to.Height*c, c
	}
	if o := orientation; o == 2 || o == 3 || o == 6 || o == 7 {
		first, right = first+(to.Width-1)*right, -right
	}
	if o := orientation; o == 3 || o == 4 || o == 7 || o == 8 {
		first, down = first+(to.Height-1)*down, -down
	}
	out := make([]byte, 0, len(stored))
	for y := range to.Height {
		for x := range to.Width {
			out = append(out, stored[first+y*down+x*right:][:c]...)
		}
	}
	return out
}
