module app

go 1.26.0

require (
	github.com/lovoo/goka v1.1.14
)
