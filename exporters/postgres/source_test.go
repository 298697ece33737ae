package postgres

import (
	"strings"
	"testing"
)

func TestInstanceHasNoSecret(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		if got, err := Instance(source); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", source, got, err, want)
		}
	}
	f("postgresql://user:hush@db:5433/shop?sslmode=disable", "postgresql://db:5433/shop")
	f("postgres://db/shop", "postgresql://db/shop")
	f("postgresql://", "postgresql://localhost:5432/")
	f("postgresql:///shop", "postgresql://localhost:5432/shop")
	f("host=db  user = me password='it\\'s hush' dbname=shop", "postgresql://db:5432/shop")
	f("host=::1 dbname=shop", "postgresql://[::1]:5432/shop")
	f("host=[::1] port=1", "postgresql://[::1]:1/")
	f("host=db port=1 sslmode=disable ", "postgresql://db:1/")
	f("postgresql://me:hush@/shop?host=/run/sql/north", "postgresql:///run/sql/north/shop")
	f("postgresql://?host=db&port=5433&dbname=shop", "postgresql://db:5433/shop")
	f("host=/run/sql/north dbname=shop", "postgresql:///run/sql/north/shop")
}

func TestURLWithOnlyAQueryStaysAURL(t *testing.T) {
	got, err := normaliseSource("postgresql://?host=/run/sql")
	if want := "postgresql:///?connect_timeout=5&host=%2Frun%2Fsql"; got != want || err != nil {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

// Errors omit the password, even if it is in the wrong place.
func TestInvalidSourceIsRejected(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		_, err := normaliseSource(source)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hu") {
			t.Errorf("%s: %v; want %s", source, err, want)
		}
	}
	f("postgres://u:hu%sh@h/x", "escape special characters")
	f("postgres://u:hu%20sh@h/x", "has a space")
	f("host=h password=hu sh", "neither")
	f("hush", "neither")
	f("host=h password='hush", "neither")
	f("host=h sslmode=maybe", "sslmode")
}

func TestSourceBecomesURLWithTimeout(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		if got, err := normaliseSource(source); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", source, got, err, want)
		}
	}
	f("postgres://u:p%2F@h/x?connect_timeout=1", "postgres://u:p%2F@h/x?connect_timeout=1")
	f("host=h user=u password='p\\\\/' dbname=x", "postgresql://u:p%5C%2F@h:5432/x?connect_timeout=5")
	f("host=/run user=u", "postgresql://u@/?connect_timeout=5&host=%2Frun")
}
