package schemas

import "testing"

func TestTimesThatAreNumbers(t *testing.T) {
	for text, want := range map[string]string{
		"20200304": "00:00", "202003041630": "16:30", "20200304163000": "16:30", "1583339400": "16:30",
		"1583339400000": "16:30", "1583339400000000": "16:30", "1583339400000000000": "16:30",
	} {
		if got := (Zones{}).wallTime(text).Format("2006-01-02 15:04"); got != "2020-03-04 "+want {
			t.Errorf("%s is %s", text, got)
		}
	}
}
