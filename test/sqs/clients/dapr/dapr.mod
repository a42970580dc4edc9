module dapr

go 1.27.0

require github.com/dapr/components-contrib v1.18.0

require github.com/dapr/kit v0.16.2-0.20251124175541-3ac186dff64d // indirect
