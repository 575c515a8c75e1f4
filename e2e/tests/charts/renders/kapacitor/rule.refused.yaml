# the library has no rule "cpu-hihg"
library: {enabled: true, rules: {cpu-hihg: {enabled: false}}}
