package setting

import (
	"fmt"
	"strconv"
	"strings"
)

// Percent is an integer percentage, written as in 10%.
type Percent uint32

// UnmarshalText parses a percentage from 0% to 100%.
func (p *Percent) UnmarshalText(text []byte) error {
	digits, ok := strings.CutSuffix(string(text), "%")
	n, err := strconv.ParseUint(digits, 10, 32)
	if !ok || err != nil || n > 100 {
		return fmt.Errorf("%.40q is not a valid percentage; expected a value such as 10%%", text)
	}
	*p = Percent(n)
	return nil
}
