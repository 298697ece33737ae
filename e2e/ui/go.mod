module github.com/divvy-collector/divvy/e2e/ui

go 1.27.0

require (
	github.com/chromedp/cdproto v0.162.8
	github.com/chromedp/chromedp v0.25.0
	github.com/divvy-collector/divvy v0.0.0
)

require github.com/go-json-experiment/json v0.0.0-20260623181947-01eb4420fa68 // indirect

// The tests reserve their ports with testkit/testnet.
replace github.com/divvy-collector/divvy => ../..
