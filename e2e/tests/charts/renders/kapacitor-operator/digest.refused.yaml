# memberImage.digest must be sha256: and 64
memberImage: {digest: 0a}
