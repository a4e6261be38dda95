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
	"choir.example/internal/job/jobspec"
)

// readImageSet is readSet for images. The set holds them at the schema's size: as PNG if they fit
// within limit, or else as the best JPEG that does.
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
		if err == nil {
			break
		}
		if set, err = asJPEG(plain.text.Bytes(), schema.ImageInput(), quality); err != nil {
			return nil, err
		}
		set, err = compress(set, path, limit)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; about %d of its %d images fit", err,
			int64(rows)*int64(limit)/int64(len(set))*19/20, rows)
	}
	return set, nil
}

// lineLimitWriter takes a header and so many lines.
type lineLimitWriter struct {
	text            bytes.Buffer
	lines, maxLines int
}

func (w *lineLimitWriter) Write(b []byte) (int, error) {
	if w.lines += bytes.Count(b, []byte{'\n'}); w.lines > w.maxLines+1 {
		return 0, fmt.Errorf("coordinators take at most %d images of this size; give fewer", w.maxLines)
	}
	return w.text.Write(b)
}

// asJPEG converts the PNG files in a column of a set, if it has that column.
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
	err = csv.NewWriter(&out).WriteAll(rows)
	return out.Bytes(), err
}
