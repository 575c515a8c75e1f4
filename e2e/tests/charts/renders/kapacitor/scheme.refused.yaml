# externalUrl must be a URL that begins with http://
externalUrl: kapacitor.example.com
