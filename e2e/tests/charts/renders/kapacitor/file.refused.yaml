# must be a file name without a folder
load: {tasks: {rules/cpu.tick: stream}}
