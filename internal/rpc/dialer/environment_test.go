package dialer

import "testing"

func TestMalformedProxy(t *testing.T) {
	t.Setenv("NO_PROXY", "direct.example")
	for _, login := range []string{"u:50%off", "u:pa#ss", "u:pa/ss", "u:pa?ss", `CORP\u:p`, "u:12#ss",
		"u:12/ss", "u:?ss", "u:p@s/s", "u:p s", "u:p://s"} {
		for _, scheme := range []string{"", "http://"} {
			t.Setenv("HTTPS_PROXY", scheme+login+"@proxy.example:3128")
			if u, err := proxyFor("c1.example:7101"); err != errMalformed ||
				CheckProxy() != errMalformed {
				t.Errorf("%s%s: %v, %v", scheme, login, u, err)
			}
			if u, err := proxyFor("direct.example:7101"); u != nil || err != nil {
				t.Errorf("%s%s for an exception: %v, %v", scheme, login, u, err)
			}
		}
	}
}

func TestEncodedPassword(t *testing.T) {
	for _, scheme := range []string{"", "http://", "https://"} {
		u, err := parseProxy(scheme + "CORP%5Cu:%25%23%2F%3F@proxy.example:3128/")
		if err != nil {
			t.Fatal(err)
		}
		password, _ := u.User.Password()
		if u.Host != "proxy.example:3128" || u.User.Username() != `CORP\u` || password != "%#/?" {
			t.Errorf("%q: %v", scheme, u)
		}
	}
}
