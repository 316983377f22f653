import MartletCommands

runMartlet()
