package schemas

import "fmt"

// NoEncoder is the error of a place that cannot run a column's encoder. It names the cure.
func NoEncoder(c *Column, place string) error {
	return fmt.Errorf("column %s needs the encoder %s, which %s cannot carry; make a student of "+
		"hashed n-grams with choir model compress FILE --validation ROWS --public TEXTS --out small, "+
		"and take small/student.safetensors", c.Name, c.Encoder, place)
}

// WithoutEncoder returns NoEncoder for the first column that names an encoder. The schema may be
// nil.
func WithoutEncoder(s *Schema, place string) error {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Encoder != "" {
			return NoEncoder(c, place)
		}
	}
	return nil
}
