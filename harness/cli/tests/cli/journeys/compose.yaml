services:
  a:
    build: .
    command: [":80", ":70", "n2=b:70", "/data"]
  b:
    build: .
    command: [":80", ":70", "n1=a:70", "/data"]
