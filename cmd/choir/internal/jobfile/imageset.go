package jobfile

import (
	"bytes"
	"encoding/base64"
	"encoding/csv"
	"fmt"
	"image/jpeg"
	"image/png"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/job/jobspec"
)

// readImageSet reads a public data set of images, and converts it to CSV for the coordinators. The
// images are resized to the schema's size. They are stored as PNG if the data set then fits within
// limit bytes, and otherwise as JPEG of the highest quality that fits. JPEG has only 8 bits, so
// deeper images must fit as PNG.
func readImageSet(
	path string, schema *schemas.Schema, format readers.Format, how readers.CSV, limit int,
) ([]byte, error) {
	file, err := how.Open(path, schema)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	plain := &lineLimitWriter{maxLines: jobspec.MaxPublicRows(schema)}
	rows, _, err := format.Plain(file, path, schema, how, plain)
	switch {
	case err != nil:
		return nil, err
	case rows == 0:
		return nil, fmt.Errorf("%s has no rows", path)
	case plain.text.Len() <= min(limit, maxSetBytes(nil)):
		return plain.text.Bytes(), nil
	}
	set, err := compress(plain.text.Bytes(), path, limit)
	for _, quality := range []int{95, 85, 75} {
		if err == nil || schemas.ImageBits(schema) > 8 {
			break
		}
		if set, err = asJPEG(plain.text.Bytes(), schema.ImageInput(), quality); err != nil {
			return nil, err
		}
		set, err = compress(set, path, limit)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; only about %d of its %d images would fit", err,
			int64(rows)*int64(limit)/int64(len(set))*19/20, rows)
	}
	return set, nil
}

// lineLimitWriter buffers a header line and up to maxLines further lines, and fails beyond that.
type lineLimitWriter struct {
	text            bytes.Buffer
	lines, maxLines int
}

func (w *lineLimitWriter) Write(b []byte) (int, error) {
	if w.lines += bytes.Count(b, []byte{'\n'}); w.lines > w.maxLines+1 {
		return 0, fmt.Errorf("coordinators accept at most %d images of this size; use fewer images",
			w.maxLines)
	}
	return w.text.Write(b)
}

// asJPEG converts the PNG images in one column of a CSV data set to JPEG. It returns the set
// unchanged if the column is absent.
func asJPEG(set []byte, column string, quality int) ([]byte, error) {
	rows, err := csv.NewReader(bytes.NewReader(set)).ReadAll()
	if err != nil {
		return nil, err
	}
	at := slices.Index(rows[0], column)
	if at < 0 {
		return set, nil
	}
	var file, out bytes.Buffer
	for _, row := range rows[1:] {
		m, err := png.Decode(base64.NewDecoder(base64.StdEncoding, strings.NewReader(row[at])))
		file.Reset()
		if err == nil {
			err = jpeg.Encode(&file, m, &jpeg.Options{Quality: quality})
		}
		if err != nil {
			return nil, err
		}
		row[at] = base64.StdEncoding.EncodeToString(file.Bytes())
	}
	err = csvwriter.Verbatim(&out).WriteAll(rows)
	return out.Bytes(), err
}
